//! The part of a bot's own settings that it applies while it runs.

use canary_core::reach::RuleKind;
use canary_delivery::alerts::AlertReceiver;
use canary_mesh_file::{Document, Entry, PublicKey, Value};
use canary_net::{Live, Tokens};

use crate::entries::Entries;
use crate::flags::{FLAGS, Key};
use crate::settings::Settings;
use crate::shown;
use crate::sources::Sources;
use crate::subject::Subject;

/// A bot's own checks, receivers, watchdog, rules and administrator.
#[derive(Clone, Debug, Default)]
pub struct Local {
    entries: Entries,
    pub admin_key: Option<PublicKey>,
    has_alert_token_file: bool,
    /// Where all of this comes from.
    sources: Sources,
}

impl Local {
    /// This reads the receivers' token files, so it may block.
    pub fn new(settings: &Settings, sources: &Sources) -> Self {
        let mut receivers = Vec::new();
        if let Some((all, credentials)) = &settings.alerts {
            let mut token = credentials.load().ok().and_then(|tokens| tokens.into_iter().next());
            receivers
                .extend(all.clone().split().into_iter().map(|one| one.identified(token.take())));
        }
        Self {
            entries: Entries {
                checks: settings.checks.clone(),
                receivers,
                watchdog: settings.watchdog.clone(),
                rules: settings.rules.all().to_vec(),
                ..Entries::default()
            },
            admin_key: settings.admin_key,
            has_alert_token_file: settings.alerts.as_ref().is_some_and(|(_, of)| of.file.is_some()),
            sources: sources.clone(),
        }
    }

    /// Whether these sources have the same settings.
    pub(crate) fn is_from(&self, sources: &Sources) -> bool {
        FLAGS.iter().filter(|flag| flag.key.is_reloadable()).all(|flag| {
            let both = [&self.sources, sources];
            if let Some(subject) = Subject::of(flag.key) {
                return both[0].definitions(subject) == both[1].definitions(subject);
            }
            let [old, new] = both.map(|of| of.get(flag.key).map(|given| given.counted(flag)));
            old.unwrap_or_default() == new.unwrap_or_default()
        })
    }

    /// The entries. The first receiver gets the `credentials` from `--alert-token-file`.
    pub fn entries(&self, credentials: &Live<Tokens>) -> Entries {
        let mut entries = self.entries.clone();
        if let Some(first) = entries.receivers.first_mut().filter(|_| self.has_alert_token_file) {
            *first = AlertReceiver::secured(first.clone(), credentials.clone(), Live::default());
        }
        entries
    }

    /// The entries as a mesh file would have them, to show and to compare.
    pub fn document(&self) -> Document {
        let mut receivers = self.shown(Subject::Receiver);
        let token_file = self.sources.get(Key::AlertTokenFile).and_then(|of| of.values.last());
        if let Some((first, path)) = receivers.first_mut().zip(token_file) {
            first.options.entry("token-file".to_owned()).or_insert(vec![Value::public(path)]);
        }
        Document {
            checks: self.shown(Subject::Check),
            receivers,
            watchdog: self.shown(Subject::Watchdog).pop(),
            reach: self.rules(RuleKind::Reach),
            never: self.rules(RuleKind::Never),
            windows: Vec::new(),
        }
    }

    fn shown(&self, subject: Subject) -> Vec<Entry> {
        let definitions = self.sources.definitions(subject);
        definitions.iter().map(|definition| shown::entry(subject, definition)).collect()
    }

    fn rules(&self, kind: RuleKind) -> Vec<String> {
        let rules = self.entries.rules.iter().filter(|rule| rule.kind() == kind);
        rules.map(ToString::to_string).collect()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::path::Path;

    use super::*;

    #[test]
    fn no_stage_of_the_settings_prints_a_secret() {
        let text = "name = 'owl'\nlisten-address = '127.0.0.1'\ntoken = 'hush-0123456789abcdef'\n\
            watchdog-url = 'http://127.0.0.1/hush'\nalert-url = 'http://127.0.0.1/hush?hush'\n\
            check = 'http://127.0.0.1/hush?hush#hide=path&hide=content&contains=hush'\n\
            [[receiver]]\nurl = 'http://127.0.0.2/hush'";
        let mut problems = Vec::new();
        let sources = Sources::of_text(Path::new("config.toml"), text, &mut problems);
        let settings = Settings::parse(&sources, problems).unwrap();
        let local = Local::new(&settings, &sources);
        let document = local.document();
        assert_eq!((document.checks.len(), document.receivers.len()), (1, 2));
        let printed = format!("{sources:?} {settings:?} {local:?} {document:?}");
        assert!(!printed.contains("hush"), "{printed}");
    }
}
