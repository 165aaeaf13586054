//! Builds a bot's own checks, receivers and watchdog from their definitions.

use std::collections::BTreeSet;

use canary_delivery::alerts::AlertReceiver;
use canary_delivery::alerts::watchdog::Watchdog;
use canary_net::origin::OriginError;
use canary_node::CheckSetting;

use super::Parser;
use crate::entries::verify_filters;
use crate::flags::Key;
use crate::identity::Identity;
use crate::parse;
use crate::sources::Declared;
use crate::subject::Subject;
use crate::tokens::TokenSource;

impl Parser<'_> {
    pub(super) fn checks(&mut self) -> Vec<CheckSetting> {
        const REMEDY: &str = "use host, dns:NAME, ping:HOST or tcp:HOST:PORT";
        let mut all = Vec::new();
        for Declared { definitions, origin, .. } in self.sources.declared(Subject::Check) {
            let mut checks = Vec::new();
            for definition in &definitions {
                match parse::check(definition) {
                    Ok(check) if all.contains(&check) => {}
                    Ok(check) => checks.push(check),
                    Err(why) => self.invalid_item(&origin, definition.line().reveal(), why, REMEDY),
                }
            }
            all.extend(checks.iter().cloned());
            if let Err(error) = CheckSetting::verify_all(&all) {
                self.problem_at(&origin, error);
            }
            for check in &checks {
                match check.review() {
                    Ok(warnings) => self.warnings.extend(warnings),
                    Err(why) => self.problem_at(&origin, why),
                }
            }
        }
        all
    }

    /// The receivers of alerts, with the credentials for the first one.
    pub(super) fn alerts(&mut self) -> Option<(AlertReceiver, TokenSource)> {
        const FILE: Key = Key::AlertTokenFile;
        let credentials = self.receiver_credentials(Key::AlertUrl, FILE);
        let declared = self.sources.declared(Subject::Receiver);
        let mut all = Vec::new();
        for Declared { definitions, origin, .. } in &declared {
            for definition in definitions {
                match AlertReceiver::new(definition) {
                    Ok(receiver) => all.push(receiver),
                    Err(error) => self.no_url(origin, definition.address().reveal(), &error, FILE),
                }
            }
        }
        let receiver = all.into_iter().reduce(AlertReceiver::and)?;
        self.warn_of_plain_text(FILE, &credentials, receiver.url());
        match receiver.review(credentials.file.is_some()) {
            Ok(warnings) => self.warnings.extend(warnings),
            Err(why) => self.problem_at(&declared.first()?.origin, why),
        }
        Some((receiver, credentials))
    }

    /// Only for a bot without a mesh file, which could supply the receiver for everything else.
    pub(super) fn need_sound_filters(&mut self, receivers: Option<&AlertReceiver>) {
        if let Err(why) = verify_filters(receivers.into_iter().flat_map(AlertReceiver::all))
            && let Some(first) = self.sources.declared(Subject::Receiver).first()
        {
            self.problem_at(&first.origin, why);
        }
    }

    pub(super) fn watchdog(&mut self) -> Option<Watchdog> {
        let Declared { definitions, origin, .. } =
            self.sources.declared(Subject::Watchdog).pop()?;
        let definition = definitions.last()?;
        let watchdog = Watchdog::new(definition).map_err(|error| match error {
            OriginError::UserInfo => {
                format!("{error}; put the credentials in a file and add #token-file=PATH")
            }
            _ => {
                format!("invalid URL: {}", parse::why_no_url(definition.address().reveal(), &error))
            }
        });
        match watchdog.clone().and_then(|watchdog| watchdog.review()) {
            Ok(warnings) => self.warnings.extend(warnings),
            Err(why) => self.problem_at(&origin, why),
        }
        watchdog.ok()
    }

    /// The names in tables must be unique. Flags may repeat one, as for the same service on two
    /// ports.
    pub(super) fn distinct_names(
        &mut self,
        checks: &[CheckSetting],
        receivers: Option<&AlertReceiver>,
    ) {
        let receivers = receivers.into_iter().flat_map(AlertReceiver::all);
        let of_checks = Vec::from_iter(checks.iter().filter_map(Identity::name));
        let of_receivers = Vec::from_iter(receivers.filter_map(Identity::name));
        for Declared { subject, definitions, origin } in &self.sources.tables.declared {
            let names = if *subject == Subject::Check { &of_checks } else { &of_receivers };
            let titles = definitions.iter().filter_map(|definition| subject.title(definition).ok());
            for title in BTreeSet::from_iter(titles) {
                if names.iter().filter(|name| **name == title).count() > 1 {
                    let noun = subject.name();
                    let why = format!("two {noun}s are called {title}; give each its own name");
                    self.problem_at(origin, why);
                }
            }
        }
    }
}
