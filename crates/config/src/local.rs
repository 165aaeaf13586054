//! The part of a bot's own settings that it applies while it runs.

use canary_core::reach::RuleKind;
use canary_delivery::alerts::AlertReceiver;
use canary_mesh_file::{Document, Entry, PublicKey, Value};
use canary_net::{Live, Tokens};

use crate::entries::Entries;
use crate::flags::{FLAGS, Key};
use crate::named_files::counted;
use crate::settings::Settings;
use crate::sources::Sources;
use crate::tables::{Subject, shown};

/// A bot's own checks, receivers, watchdog, rules and administrator.
#[derive(Clone, Debug, Default)]
pub struct Local {
    entries: Entries,
    /// The same entries, to show and to compare.
    pub document: Document,
    pub admin_key: Option<PublicKey>,
    has_alert_token_file: bool,
    /// The texts that all of this was parsed from.
    texts: Vec<Vec<String>>,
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
        let token_file = texts(sources, Key::AlertTokenFile).pop();
        let mut shown_receivers = shown_entries(sources, Subject::Receiver);
        if let Some((first, path)) = shown_receivers.first_mut().zip(token_file) {
            first
                .options
                .entry("token-file".to_owned())
                .or_insert_with(|| vec![Value::public(&path)]);
        }
        Self {
            entries: Entries {
                checks: settings.checks.clone(),
                receivers,
                watchdog: settings.watchdog.clone(),
                rules: settings.rules.all().to_vec(),
                ..Entries::default()
            },
            document: Document {
                checks: shown_entries(sources, Subject::Check),
                receivers: shown_receivers,
                watchdog: shown_entries(sources, Subject::Watchdog).pop(),
                reach: settings.rules.texts(RuleKind::Reach),
                never: settings.rules.texts(RuleKind::Never),
                windows: Vec::new(),
            },
            admin_key: settings.admin_key,
            has_alert_token_file: settings.alerts.as_ref().is_some_and(|(_, of)| of.file.is_some()),
            texts: reloadable_texts(sources),
        }
    }

    /// Whether these sources have the same settings.
    pub(crate) fn is_from(&self, sources: &Sources) -> bool {
        self.texts == reloadable_texts(sources)
    }

    /// The entries. The first receiver gets the `credentials` from `--alert-token-file`.
    pub fn entries(&self, credentials: &Live<Tokens>) -> Entries {
        let mut entries = self.entries.clone();
        if let Some(first) = entries.receivers.first_mut().filter(|_| self.has_alert_token_file) {
            *first = AlertReceiver::secured(first.clone(), credentials.clone(), Live::default());
        }
        entries
    }
}

fn shown_entries(sources: &Sources, subject: Subject) -> Vec<Entry> {
    let lines = subject.key().into_iter().flat_map(|key| texts(sources, key));
    lines.map(|line| shown::of_line(subject, &line)).collect()
}

fn reloadable_texts(sources: &Sources) -> Vec<Vec<String>> {
    let keys = FLAGS.iter().map(|flag| flag.key).filter(|key| key.is_reloadable());
    keys.map(|key| texts(sources, key)).collect()
}

fn texts(sources: &Sources, key: Key) -> Vec<String> {
    sources.all(key).flat_map(|given| counted(key.flag(), given)).cloned().collect()
}
