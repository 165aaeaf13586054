//! Security settings: tokens, certificates, keys, and the TLS mode that follows from them.

use base64::Engine as _;
use canary_net::Token;
use canary_net::tls::{
    ApiAuthority, ClientAuth, Material, Materials, Mode, PlainText, SHARED_TOKEN_LENGTH_MIN, Set,
    TlsError, load_for_api,
};
use canary_node::Seed;

use super::{Join, Parser};
use crate::certificate_expiry;
use crate::flags::Key;
use crate::parse;
use crate::sources::{Origin, SettingError};
use crate::tokens::{Purpose, TOKEN_LENGTH_MIN, TokenSource};

pub(super) fn certificate_loader(is_shared: bool) -> fn(&Materials) -> Result<Set, TlsError> {
    if is_shared { load_for_api } else { Materials::load }
}

impl Parser<'_> {
    pub(super) fn tokens(&mut self, inline: Key, file: Key, purpose: Purpose) -> TokenSource {
        // Even an invalid token is a secret, so messages do not repeat it.
        let mut source = TokenSource { purpose, ..TokenSource::default() };
        if let Some(given) = self.sources.get(inline).cloned() {
            if given.values.is_empty() {
                self.problem(&given, "the token is empty");
            }
            for value in &given.values {
                match source.give(value) {
                    Ok(odd) => {
                        self.warnings.extend(odd.map(|odd| format!("{}: {odd}", given.origin)));
                    }
                    Err(error) => {
                        let several = match given.origin {
                            Origin::File(..) => "[\"A\", \"B\"]",
                            _ => "A,B",
                        };
                        self.problem(&given, format!("{error}; list multiple tokens as {several}"));
                    }
                }
            }
        }
        self.token_file(&mut source, Some(inline), file);
        source
    }

    /// Tokens whose holders may change the mesh. Clients that may only read must not have one.
    pub(super) fn operator_tokens(&mut self, api: &TokenSource) -> TokenSource {
        let mut source = TokenSource { purpose: Purpose::Operator, ..TokenSource::default() };
        self.token_file(&mut source, None, Key::OperatorTokenFile);
        let reading = api.load().unwrap_or_default();
        let is_both =
            |token: &Token| reading.iter().any(|reading| reading.reveal() == token.reveal());
        if source.load().is_ok_and(|tokens| tokens.iter().any(is_both)) {
            self.problem_of(
                Key::OperatorTokenFile,
                "the file contains a read-only API token; create a separate operator token with \
                 canary-bot token new",
            );
        }
        source
    }

    fn token_file(&mut self, source: &mut TokenSource, inline: Option<Key>, file: Key) {
        if let Some((given, path)) = self.given(file) {
            source.file = Some(path.into());
            match source.read() {
                Ok(loaded) => self.warnings.extend(loaded.warnings),
                Err(error) => self.problem(&given, error),
            }
        }
        let short = |token: &Token| token.reveal().chars().count() < TOKEN_LENGTH_MIN;
        if source.load().is_ok_and(|tokens| tokens.iter().any(short)) {
            let flags = match inline {
                Some(inline) if !source.given.is_empty() => format!("--{inline}, --{file}"),
                _ => format!("--{file}"),
            };
            let words = format!(
                "{flags}: tokens shorter than {TOKEN_LENGTH_MIN} characters can be guessed; \
                 create one with canary-bot token new"
            );
            self.warnings.push(words);
        }
    }

    /// The targets to join at. A scheme must match the TLS mode, so that data which should be
    /// encrypted is never sent in plain text.
    pub(super) fn seeds(&mut self, mode: Mode) -> Vec<Seed> {
        let mode = match (
            self.sources.chooses(Key::Tls, "shared"),
            self.sources.chooses(Key::PlainText, "send"),
        ) {
            (true, true) => Mode::None,
            (true, false) => Mode::Mutual,
            (false, _) => mode,
        };
        self.each(Key::Target, "use HOST:PORT or dns:NAME:PORT", |value| {
            let (scheme, rest) = value
                .split_once("://")
                .map_or((None, value), |(scheme, rest)| (Some(scheme), rest));
            match (scheme, mode) {
                (None, _)
                | (Some("http"), Mode::None)
                | (Some("https"), Mode::Edge | Mode::Mutual) => {}
                (Some("https"), Mode::None) => {
                    return Err(
                        "there is no CA to verify it with; set --ca-cert-path or use --tls edge"
                            .to_owned(),
                    );
                }
                (Some("http"), _) => return Err(
                    "this bot only connects over TLS; remove either http:// or the TLS settings"
                        .to_owned(),
                ),
                (Some(other), _) => return Err(format!("the {other} scheme is not supported")),
            }
            parse::seed(rest.trim_end_matches('/'))
        })
    }

    /// A value in base64. It may be a key, so messages do not repeat it.
    pub(super) fn inline(&mut self, key: Key) -> Option<Material> {
        let (given, value) = self.given(key)?;
        let bare: String = value.split_whitespace().collect();
        match base64::engine::general_purpose::STANDARD.decode(bare) {
            Ok(pem) => Some(Material::Inline { name: given.origin.to_string(), pem }),
            Err(_) => {
                self.problem(
                    &given,
                    format!(
                        "not valid base64; encode the PEM file with base64 -w0, or pass its path \
                         with --{key}-path"
                    ),
                );
                None
            }
        }
    }

    pub(super) fn material(&mut self, path: Key, inline: Key) -> Option<Material> {
        let file = self.given(path).map(|(_, path)| Material::File(path.into()));
        let text = self.inline(inline);
        if file.is_some() && text.is_some() {
            self.problems
                .push(SettingError(format!("--{path} and --{inline} are both set; use only one")));
        }
        file.or(text)
    }

    /// How the mesh uses plain text, if it has shared TLS.
    pub(super) fn shared(&mut self, tokens: &TokenSource) -> Option<PlainText> {
        let plain_text = self.choice(Key::PlainText, |value| match value {
            "refuse" => Some(PlainText::Refuse),
            "accept" => Some(PlainText::Accept),
            "send" => Some(PlainText::Send),
            _ => None,
        });
        if !self.sources.chooses(Key::Tls, "shared") {
            if plain_text != PlainText::Refuse {
                self.problem_of(
                    Key::PlainText,
                    "this only applies with --tls shared; add --tls shared or remove this setting",
                );
            }
            return None;
        }
        // Tokens that cannot be read are already reported.
        if let Ok(Err(error)) = tokens.load().map(|tokens| Set::shared(&tokens, plain_text)) {
            self.problems.push(SettingError(error.to_string()));
        }
        self.warnings.extend(match plain_text {
            PlainText::Send => Some(
                "--plain-text send: this bot sends the mesh token and all data unencrypted; once \
                 every bot has --tls shared, switch to --plain-text accept"
                    .to_owned(),
            ),
            PlainText::Accept => Some(
                "--plain-text accept: the mesh port still accepts plain text; once no bot sends \
                 plain text, remove this setting and rotate the mesh token"
                    .to_owned(),
            ),
            _ => None,
        });
        Some(plain_text)
    }

    /// The secret of the CA for the API ports, if `--api-tls` is on.
    pub(super) fn api_ca_secret(&mut self, mesh_tokens: &TokenSource) -> Option<Token> {
        let is_on = self.choice(Key::ApiTls, |value| match value {
            "on" => Some(true),
            "off" => Some(false),
            _ => None,
        });
        if !is_on {
            return None;
        }
        if !self.sources.chooses(Key::Tls, "shared") {
            let advice = "this only applies with --tls shared; add that or remove this setting";
            self.problem_of(Key::ApiTls, advice);
            return None;
        }
        let Some((given, path)) = self.given(Key::ApiCaKeyFile) else {
            // Mesh tokens that cannot be read are already reported.
            return ApiAuthority::secret_for(mesh_tokens.load().ok()?.first()?).ok();
        };
        let secret = TokenSource::first(path.as_ref());
        let secret = secret.inspect_err(|error| self.problem(&given, error)).ok()?;
        if secret.reveal().len() < SHARED_TOKEN_LENGTH_MIN {
            let advice = format!(
                "a secret shorter than {SHARED_TOKEN_LENGTH_MIN} characters can be guessed; create \
                 one with canary-bot token new"
            );
            self.problem(&given, advice);
        }
        Some(secret)
    }

    /// The TLS mode that the user sets; `None` if it follows from the certificates. With shared
    /// TLS it does, and applies to the API port.
    fn pinned(&mut self) -> Option<Mode> {
        if self.sources.chooses(Key::Tls, "shared") {
            return None;
        }
        self.one(Key::Tls, |value| match parse::choice(Key::Tls, value) {
            Some("none") => Ok(Mode::None),
            Some("edge") => Ok(Mode::Edge),
            Some("mutual") => Ok(Mode::Mutual),
            _ => Err(Key::Tls.advice_on_choices()),
        })
    }

    /// The TLS mode from the flag, or else from the given certificates.
    pub(super) fn mode(&mut self) -> Mode {
        let before = self.problems.len();
        let pinned = self.pinned();
        // Mistakes in the flag are reported where certificates are read.
        self.problems.truncate(before);
        let any = |keys: &[Key]| keys.iter().any(|key| self.sources.get(*key).is_some());
        let pair = any(&[Key::ServerCertPath, Key::ServerCert, Key::ServerKeyPath, Key::ServerKey]);
        pinned.unwrap_or(match (any(&[Key::CaCertPath, Key::CaCert]), pair) {
            (_, true) => Mode::Mutual,
            (true, false) => Mode::Edge,
            (false, false) => Mode::None,
        })
    }

    /// Warns about files with secrets that other users of this host may read or change.
    pub(super) fn exposed_files(&mut self) {
        for key in [
            Key::TokenFile,
            Key::MeshTokenFile,
            Key::OperatorTokenFile,
            Key::ApiCaKeyFile,
            Key::RemoteWriteTokenFile,
            Key::OtlpTokenFile,
            Key::AlertTokenFile,
            Key::ServerKeyPath,
        ] {
            if let Some((_, path)) = self.given(key)
                && let Some(why) = canary_net::files::exposed(path.as_ref())
            {
                self.warnings.push(format!("{path}: {why}"));
            }
        }
    }

    /// Reads certificates, keys and the authorities to trust. Any mistake prevents the start. The
    /// own certificate must be valid for `join`, if that is known.
    pub(super) fn tls(&mut self, mode: Mode, join: Option<&Join>) -> Materials {
        let before = self.problems.len();
        let pinned = self.pinned();
        let is_auth_given = self.sources.get(Key::ClientAuth).is_some();
        let client_auth = self.choice(Key::ClientAuth, |value| match value {
            "off" => Some(ClientAuth::Off),
            "optional" => Some(ClientAuth::Optional),
            "required" => Some(ClientAuth::Required),
            _ => None,
        });
        let given = self.sources.get(Key::CaCertPath).cloned();
        if let Some(given) = given.as_ref().filter(|given| given.values.is_empty()) {
            // An unset variable of a script must not lead to plain text, or to trust in other
            // authorities.
            self.problem(given, "the path is empty; specify a file or remove the setting");
        }
        let paths = given.map(|given| given.values).unwrap_or_default();
        let ca: Vec<_> = paths
            .into_iter()
            .map(|path| Material::File(path.into()))
            .chain(self.inline(Key::CaCert))
            .collect();
        let certificate = self.material(Key::ServerCertPath, Key::ServerCert);
        let key = self.material(Key::ServerKeyPath, Key::ServerKey);
        let mut say = |what: &str| self.problems.push(SettingError(what.to_owned()));
        if certificate.is_some() != key.is_some() {
            say(if key.is_some() {
                "a key is set without its certificate; add --server-cert-path or --server-cert"
            } else {
                "a certificate is set without its key; add --server-key-path or --server-key"
            });
        }
        let (authority, pair) = (!ca.is_empty(), certificate.is_some() || key.is_some());
        let is_shared = self.sources.chooses(Key::Tls, "shared");
        match (pinned, authority, pair) {
            (_, true, false) if is_shared => {
                say("with --tls shared, certificates only apply to the API port, which needs a \
                    certificate and its key; add them or remove the CA");
            }
            _ if is_shared => {}
            (None, _, false) | (None | Some(Mode::Mutual), true, true) => {}
            (Some(Mode::None), false, false) | (Some(Mode::Edge), _, false) => {}
            (None, false, true) => {
                say("a certificate is set without a CA, so peers can't be verified; add \
                    --ca-cert-path (a self-signed certificate can be its own CA)");
            }
            (Some(Mode::None), ..) => {
                say("--tls none conflicts with the certificate settings; remove one or the other");
            }
            (Some(Mode::Edge), _, true) => {
                say("with --tls edge, the bot listens in plain text and presents no certificate; \
                    remove the certificate or use --tls mutual");
            }
            (Some(_), ..) => {
                let needed = [
                    (authority, "--ca-cert-path"),
                    (certificate.is_some(), "--server-cert-path"),
                    (key.is_some(), "--server-key-path"),
                ];
                let missing: Vec<_> =
                    needed.iter().filter(|(given, _)| !given).map(|(_, flag)| *flag).collect();
                say(&format!("--tls mutual requires {}", missing.join(" and ")));
            }
        }
        if is_auth_given && is_shared {
            if client_auth != ClientAuth::Required {
                say("with --tls shared, every peer must present a certificate; remove \
                    --client-auth");
            }
        } else if is_auth_given && mode != Mode::Mutual {
            say("--client-auth only applies with --tls mutual, where the mesh port asks for \
                client certificates; remove it, or add a CA, a certificate and a key");
        }
        let materials = Materials {
            mode,
            client_auth,
            ca,
            certificate,
            key,
            host: join.map(Join::host),
            ..Materials::default()
        };
        if self.problems.len() == before {
            match certificate_loader(is_shared)(&materials) {
                Ok(set) => self.warnings.extend(certificate_expiry::warnings(&set)),
                Err(error) => self.unusable(&error),
            }
        }
        materials
    }

    /// Reports certificates that do not work. If a file cannot be read, its value may not be a
    /// path. Then the name of the setting helps more than the path.
    pub(super) fn unusable(&mut self, error: &TlsError) {
        // A host without a battery-backed clock starts in the past.
        self.temporary += usize::from(matches!(error, TlsError::NotYet { .. }));
        let is_given = |key: &Key| {
            let values = self.sources.get(*key).map(|given| given.values.as_slice());
            let is_it = |value: &String| matches!(error, TlsError::Read { file, .. } if Material::File(value.into()).to_string() == *file);
            values.unwrap_or_default().iter().any(is_it)
        };
        let paths = [Key::CaCertPath, Key::ServerCertPath, Key::ServerKeyPath];
        match paths.into_iter().find(is_given).and_then(|key| self.given(key)) {
            Some((given, _)) => self.problem(&given, error),
            None => self.problems.push(SettingError(error.to_string())),
        }
    }
}
