use std::path::PathBuf;

use canary_node::CheckSetting;

use super::*;
use crate::subject::definition;
use crate::write;

const SAMPLE: &str = include_str!("../../../../examples/mesh.toml");

fn variable(name: &str) -> Option<String> {
    let value = match name {
        "SLACK_URL" => "https://hooks.slack.com/services/hush\n",
        "WATCHDOG_URL" => "https://watchdog.example.net/hush",
        "WORD" => "hush & #more=100%",
        "PLAIN" => "hush",
        "HASHED" => "k7#hush",
        "HASHED_OPTION" => "k7#every=Hush-1",
        "LISTED" => "zone=a,Hush/1",
        "EMPTY" => " ",
        _ => return None,
    };
    Some(value.to_owned())
}

/// A directory with a mesh file and the secret of the sample.
struct Checkout(PathBuf);

impl Checkout {
    fn new(file: impl AsRef<[u8]>, secret: impl AsRef<[u8]>) -> Self {
        let name = format!("canary-mesh-file-{}-{}", std::process::id(), fastrand::u64(..));
        let directory = std::env::temp_dir().join(name);
        std::fs::create_dir_all(directory.join("secrets")).unwrap();
        std::fs::write(directory.join("mesh.toml"), file).unwrap();
        std::fs::write(directory.join("secrets/pagerduty-key"), secret).unwrap();
        Self(directory)
    }

    fn read(&self) -> Result<Document, String> {
        let file = read(&self.0.join("mesh.toml"), Variables::new(&variable));
        file.map(|file| file.document).map_err(|all| format!("{all:?}"))
    }
}

impl Drop for Checkout {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

const KEY: &str = "hush456789abcdef0123456789abcdef";

fn document(text: &str) -> Result<Document, String> {
    Checkout::new(text, KEY).read()
}

fn utf16(text: &str) -> Vec<u8> {
    format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect()
}

#[test]
fn the_sample_and_its_secret_mean_the_same_however_they_were_saved() {
    let expected = document(SAMPLE).unwrap();
    assert!(!expected.checks.is_empty() && !expected.receivers.is_empty());
    let forms: [fn(&str) -> Vec<u8>; 4] = [
        |text| format!("\u{feff}{text}").into(),
        |text| text.replace('\n', "\r\n").into(),
        |text| text.trim_end().into(),
        |text| utf16(&text.replace('\n', "\r\n")),
    ];
    for saved in forms {
        let checkout = Checkout::new(saved(SAMPLE), saved(&format!("{KEY}\n")));
        assert_eq!(checkout.read().as_ref(), Ok(&expected));
    }
}

#[test]
fn what_people_see_has_no_secret_and_can_be_applied_again() {
    let with_secrets = "[[check]]\nname = 'x'\ntarget = '${SLACK_URL}'\ncontains = '${WORD}'";
    let with_path = "[[receiver]]\nurl = 'https://hooks.slack.com/services/${PLAIN}'";
    for text in [SAMPLE, with_secrets, with_path] {
        let first = document(text).unwrap();
        let printed = write::document(&first);
        assert!(!format!("{printed}{first:?}").contains("hush"), "{printed}");
        assert_eq!(document(&printed).unwrap(), first);
        let checks =
            first.checks.iter().map(|check| CheckSetting::new(&definition(check)).unwrap());
        assert!(checks.into_iter().all(|check| !check.check().as_str().contains("hush")));
    }
}

#[test]
fn a_secret_beside_a_variable_or_in_an_alertmanager_path_is_not_shown() {
    for text in [
        "[[receiver]]\nurl = 'https://chat/hook/hush?thread=${PLAIN}'",
        "[[receiver]]\nurl = 'https://alerts/${PLAIN}/api/v2/alerts'",
        "[[receiver]]\nurl = 'https://chat/${PLAIN}/hooks/hush'",
        "[[receiver]]\nurl = 'https://chat/hooks/hush-${PLAIN}'",
        "[[receiver]]\nurl = '${SLACK_URL}hush/${PLAIN}'",
        "watchdog-url = 'https://watchdog/hush/${PLAIN}'",
        "[[check]]\ntarget = 'https://shop/?key=hush&x=${PLAIN}'",
        "[[check]]\nname = 'shop'\ntarget = 'https://shop/hush/${PLAIN}'\nhide = 'path'",
    ] {
        let document = document(text).unwrap();
        let public = format!("{}{document:?}", write::document(&document));
        assert!(!public.contains("hush"), "{public}");
    }
}

#[test]
fn a_secret_that_the_last_release_left_beside_a_variable_is_not_shown() {
    let mut stored = document("[[receiver]]\nurl = 'https://chat/${PLAIN}/hush'").unwrap();
    stored.receivers[0].address.shown = "https://chat/${PLAIN}/hush".to_owned();
    assert!(write::document(&stored).contains("https://chat/(hidden)"));
}

#[test]
fn no_part_of_a_variable_is_quoted_wherever_it_is_a_mistake() {
    let places = [
        "[[check]]\ntarget = 'http://shop/?key=$'",
        "[[check]]\ntarget = 'http://$/'",
        "[[check]]\ntarget = 'tcp:$'",
        "[[check]]\ntarget = 'dns:$'",
        "[[check]]\ntarget = 'ping:a'\nevery = '$'",
        "[[check]]\ntarget = 'ping:a'\nfrom = '$'",
        "[[check]]\ntarget = 'http://a'\nmatches = '($'",
        "[[check]]\ntarget = 'http://a'\nheader-file = '$'",
        "[[receiver]]\nurl = 'https://chat/$'",
        "[[receiver]]\nurl = 'https://chat/a'\nformat = '$'",
        "[[receiver]]\nurl = 'https://chat/a'\nonly = '$'",
        "[[receiver]]\nurl = 'smtp://mail'\nto = '$'",
        "[[maintenance]]\nevery = '$'\nfor = '1h'\ncovers = 'a'\nreason = 'b'",
        "reach = ['$']",
    ];
    for place in places {
        for name in ["HASHED", "HASHED_OPTION", "LISTED", "WORD"] {
            let text = place.replace('$', &format!("${{{name}}}"));
            let error = document(&text).err().unwrap_or_default();
            assert!(!error.to_lowercase().contains("hush"), "{text}\n{error}");
        }
    }
    let error = document("[[check]]\ntarget = 'http://shop/?key=${HASHED}'").unwrap_err();
    assert!(error.contains("write it as %23"), "{error}");
}

#[test]
fn a_variable_in_a_secret_file_gets_a_warning() {
    for (option, contents, is_expected) in [
        ("header-file", "X-Key: ${PLAIN}", true),
        ("body-file", r#"{"key": "${UNSET}"}"#, true),
        ("body-file", r#"{"price": "${ 5 }"}"#, false),
    ] {
        let text = format!(
            "[[check]]\ntarget = 'https://shop/'\nmethod = 'POST'\n{option} = \
             'secrets/pagerduty-key'"
        );
        let checkout = Checkout::new(text, contents);
        let file = read(&checkout.0.join("mesh.toml"), Variables::new(&variable)).unwrap();
        let has_warning = file.warnings.iter().any(|warning| warning.contains("${VARIABLE}"));
        assert_eq!(has_warning, is_expected, "{contents}");
    }
}

#[test]
fn a_syntax_error_above_the_tables_is_the_only_mistake_that_is_reported() {
    let text = "check = ['host']\nname = owl\n[[check]]\ntarget = 'ping:a'";
    let mut problems = Vec::new();
    crate::sources::Sources::of_text(Path::new("config.toml"), text, &mut problems);
    let [problem] = &problems[..] else { panic!("{problems:?}") };
    assert!(problem.0.contains("line 2"), "{problem}");
}

#[test]
fn a_table_is_the_same_check_as_its_one_line_form() {
    for (table, line) in [
        ("target = 'tcp:db:5432'\nname = 'db'", "tcp:db:5432#name=db"),
        ("target = 'https://shop/'\ncontains = 'a & b'", "https://shop/#contains=a%20%26%20b"),
        (
            "target = 'https://api/'\njson.db.up = true\nstatus = 200",
            "https://api/#status=200&json.db.up=true",
        ),
        ("target = 'ping:gate'\nevery = '1m'\nfrom = ['zone=a']", "ping:gate#every=60s"),
    ] {
        let entry = document(&format!("[[check]]\n{table}")).unwrap().checks.remove(0);
        let (one, other) = (
            CheckSetting::new(&definition(&entry)).unwrap(),
            line.parse::<CheckSetting>().unwrap(),
        );
        assert!(one.check() == other.check() && one.does_the_same_as(&other), "{line}");
    }
}

#[test]
fn a_mistake_is_named_with_its_line_and_without_a_secret() {
    let db = "[[check]]\nname = 'db'\ntarget = 'tcp:db:1'\n";
    for (text, words) in [
        (
            "watchdog-url = '${UNSET}'".to_owned(),
            "line 1: invalid watchdog: the variable UNSET isn't set",
        ),
        ("watchdog-url = '${EMPTY}'".to_owned(), "the variable EMPTY is empty"),
        ("[[check]]\ntarget = '${WORD}'".to_owned(), "line 1: invalid check"),
        (format!("{db}evrey = '5s'"), "did you mean every"),
        (format!("{db}reach = ['a<->b']"), "move that line above the first table"),
        (format!("{db}from = []"), "from is an empty list"),
        (format!("{db}{}", db.replace(":1", ":2")), "two checks are called db"),
        ("[check]\ntarget = 'tcp:db:1'".to_owned(), "[[check]]"),
        (
            "[[receiver]]\nurl = '${SLACK_URL}'\ntoken-file = 'hush'".to_owned(),
            "cannot use the token-file",
        ),
        ("[[receiver]]\nurl = 'https://chat/(hidden)'".to_owned(), "left out a secret"),
        ("[[receiver]]\nurl = '${SLACK_URL}'\n".repeat(2), "twice"),
        (
            (0..257)
                .map(|of| format!("[[check]]\ntarget = 'http://a{of}'\nmatches = 'a{of}'\n"))
                .collect(),
            "regular expressions",
        ),
        ("name = 'owl'".to_owned(), "is a setting of each bot"),
        ("reach = ['nonsense']".to_owned(), "invalid rule"),
    ] {
        let error = document(&text).unwrap_err();
        assert!(error.contains(words) && !error.contains("hush"), "{text}\n{error}");
    }
}

#[test]
fn a_file_may_have_more_checks_than_a_fleet_has_hosts_but_not_any_number() {
    let file = |count| -> String {
        let check = |number| {
            format!("[[check]]\ntarget = 'tcp:host-{number}:22'\nfrom = 'host-{number}'\n")
        };
        (0..count).map(check).collect()
    };
    assert_eq!(document(&file(6000)).unwrap().checks.len(), 6000);
    assert!(document(&file(6001)).unwrap_err().contains("the limit is 6000"));
}

#[test]
fn a_mistake_in_labels_filters_reminders_or_windows_is_named() {
    let window = "[[maintenance]]\ncovers = ['a1']\nreason = 'patching'\n";
    let chat = "[[receiver]]\nurl = 'https://chat/a'\n";
    for (text, words) in [
        ("[[check]]\ntarget = 'ping:a'\nlabel = ['dba']".to_owned(), "KEY=VALUE"),
        ("[[check]]\ntarget = 'ping:a'\nlabel = ['team=a', 'team=b']".to_owned(), "two values"),
        (format!("{chat}only = ['team=dba']"), "add one that has neither"),
        (format!("{chat}{chat}only = ['team=dba']"), "shares its destination"),
        (format!("{chat}except = ['zone=a,zone=b']"), "invalid except"),
        (format!("{chat}only = ['*']"), "invalid only"),
        (format!("{chat}remind = '10s'"), "at least 1m"),
        ("[[receiver]]\nurl = 'http://alerts:9093'\nremind = '4h'".to_owned(), "repeat_interval"),
        (format!("{window}every = 'Sunday 02:00'"), "needs the key for"),
        (format!("{window}for = '2h'"), "needs every"),
        (format!("{window}every = 'Sunday 02:00 CET'\nfor = '2h'"), "Europe/Berlin"),
        (format!("{window}every = 'day 02:00'\nfor = '24h'"), "never end"),
        (format!("{window}every = '1st 02:00'\nfor = '8d'"), "at most 7 days"),
    ] {
        let problem = document(&text).unwrap_err();
        assert!(problem.contains(words), "{text}: {problem}");
    }
}
