//! Turns the labels of nodes and checks into labels for Prometheus and Alertmanager.

/// Adds `more` labels under valid names. A name that's taken gets the prefix `label_`.
pub fn extend<'a>(
    labels: &mut Vec<(String, String)>,
    more: impl Iterator<Item = (&'a str, &'a str)>,
) {
    for (key, value) in more {
        let mut name: String =
            key.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '_' }).collect();
        if name.starts_with(|c: char| c.is_ascii_digit()) || name.starts_with("__") {
            name.insert_str(0, "label_");
        }
        while labels.iter().any(|(taken, _)| *taken == name) {
            name.insert_str(0, "label_");
        }
        labels.push((name, value.to_owned()));
    }
}
