//! The numbers that trials have recorded, and their form as text.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

/// Lists of numbers, each under the key of its score. As text: `right=1,0 seconds=36`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tally(BTreeMap<String, Vec<u64>>);

impl Tally {
    /// Records a number, or for a share whether one more thing has its property.
    pub(crate) fn add(&mut self, key: &str, number: impl Into<u64>) {
        self.0.entry(key.to_owned()).or_default().push(number.into());
    }

    /// Records a time in whole seconds.
    pub(crate) fn add_time(&mut self, key: &str, time: Duration) {
        self.add(key, time.as_secs());
    }

    /// Records that something happened so often. Zero leaves no record.
    pub(crate) fn count(&mut self, key: &str, times: usize) {
        if times > 0 {
            let sum = self.sum(key) + times as u64;
            self.0.insert(key.to_owned(), vec![sum]);
        }
    }

    /// Appends all numbers of another tally.
    pub fn merge(&mut self, other: &Self) {
        for (key, numbers) in &other.0 {
            self.0.entry(key.clone()).or_default().extend(numbers);
        }
    }

    /// The numbers of one key, in the order in which they were recorded.
    pub fn numbers(&self, key: &str) -> &[u64] {
        self.0.get(key).map_or(&[], Vec::as_slice)
    }

    /// Their sum.
    pub fn sum(&self, key: &str) -> u64 {
        self.numbers(key).iter().sum()
    }

    /// The keys that have numbers.
    pub(crate) fn keys(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// The numbers of one key with commas between them, or a dash.
    pub(crate) fn list(&self, key: &str) -> String {
        let numbers: Vec<_> = self.numbers(key).iter().map(u64::to_string).collect();
        if numbers.is_empty() { "-".to_owned() } else { numbers.join(",") }
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lists: Vec<_> = self.keys().map(|key| format!("{key}={}", self.list(key))).collect();
        f.write_str(&lists.join(" "))
    }
}

impl FromStr for Tally {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut tally = Self::default();
        for list in text.split_whitespace() {
            let (key, numbers) = list.split_once('=').unwrap_or((list, ""));
            for number in numbers.split(',') {
                let number = number.parse::<u64>();
                tally.add(key, number.map_err(|_| format!("{list} is not KEY=NUMBER,NUMBER"))?);
            }
        }
        Ok(tally)
    }
}
