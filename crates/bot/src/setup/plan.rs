//! The settings and the files that a host is to get. Making a plan changes nothing.

use std::collections::BTreeSet;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use canary_client::local_bot::{CONFIG, TOKEN};
use canary_config::flags::{Flag, FlagValues, Key, ValueKind};
use canary_config::named_files::NamedFiles;
use canary_config::sources::environment::{ADDED_CHECKS, variable_value, with_variable};
use canary_config::sources::{
    Declared, Given, Origin, SettingError, Sources, file, variables_beside, written_beside,
};
use canary_config::tokens::{Purpose, TokenSource};
use canary_config::{Settings, Subject, named_files, own_address};
use canary_daemon::log;
use canary_mesh_file::PublicKey;
use canary_net::Token;

use super::api_ca::API_CA_KEY;
use super::changes::{PRIVATE, PUBLIC};
use super::entries::{Edit, List, difference};
use super::error::SetupError;
use super::invitation::Invitation;
use super::{api_ca, receiver_secrets, service};
use crate::admin_key;

pub(crate) const MESH_TOKEN: &str = "/etc/canary-bot/mesh-token";
const OPERATOR_TOKEN: &str = "/etc/canary-bot/operator-token";
/// Lists the files of tokens that the user made. A purge of the package keeps them.
const ADOPTED: &str = "/etc/canary-bot/adopted";
/// The settings that name the files of tokens.
const TOKEN_FILES: [(Key, &str); 3] = [
    (Key::TokenFile, TOKEN),
    (Key::MeshTokenFile, MESH_TOKEN),
    (Key::OperatorTokenFile, OPERATOR_TOKEN),
];
/// The first line of the files that a later run may write again.
const HEADER: &str = "# Written by canary-bot init or join.";
/// The line of `config.auto.toml` that says that no address was found by the command itself.
/// Files written by an early release have the address of the moment, and not this line.
const ONLY_GIVEN: &str = "# It has only the addresses that were given as flags.";
/// The configuration file of the package, for a host without one.
const SAMPLE: &str = include_str!("../../../../deploy/systemd/config.toml");

/// The result of planning.
#[derive(Debug)]
pub(super) struct Plan {
    /// The settings of the bot, with its tokens as values: their files may not exist yet.
    pub(super) settings: Settings,
    pub(super) invitation: Invitation,
    /// The paths, contents and modes of the files.
    pub(super) files: Vec<(PathBuf, Vec<u8>, u32)>,
    /// The files that the user may change, and that the service reads only when it starts.
    pub(super) inputs: Vec<PathBuf>,
    /// A sentence for each check, receiver and rule that is added or removed.
    pub(super) entries: Vec<String>,
}

fn auto() -> PathBuf {
    written_beside(Path::new(CONFIG))
}

fn environment() -> PathBuf {
    variables_beside(Path::new(CONFIG))
}

/// Whether `init` or `join` has set up this host.
pub(crate) fn is_set_up() -> bool {
    auto().exists() && Path::new(MESH_TOKEN).exists()
}

/// The files that only root can read, and of which the service would get no copy at its next start.
pub(crate) fn uncopied_files(sources: &Sources) -> Vec<SettingError> {
    let is_of_service = sources.get(Key::Config).is_none_or(|given| given.values == [CONFIG]);
    let drop_in = std::fs::read_to_string(service::DROP_IN).ok();
    let Some(drop_in) = drop_in.filter(|_| is_of_service) else { return Vec::new() };
    let lacks_copy = |path: &String| {
        let is_private =
            std::fs::metadata(path).is_ok_and(|file| file.uid() == 0 && file.mode() & 0o044 == 0);
        let is_copied = drop_in.contains(&format!(":{}\n", path.replace('%', "%%")));
        is_private && !is_copied && path != TOKEN && !path.starts_with("/run/credentials")
    };
    let named = named_files::all(sources).into_iter();
    let uncopied = named.filter(|named| named.paths.iter().any(lacks_copy));
    let problem = |NamedFiles { origin, .. }| {
        SettingError(format!(
            "{origin} refers to a file that the service cannot read, so it would fail to start; \
             run `sudo canary-bot init` to give it a copy (all settings are kept)"
        ))
    };
    uncopied.map(problem).collect()
}

impl Plan {
    /// `flags` replace the settings of an earlier run. Without an invitation, the host keeps its
    /// tokens or gets new ones.
    pub(super) fn new(
        mut flags: Vec<(&'static Flag, Given)>,
        invitation: Option<Invitation>,
        has_systemd: bool,
    ) -> Result<Self, SetupError> {
        let (mut files, mut problems) = (Vec::new(), Vec::new());
        let is_https_mesh = match &invitation {
            Some(invitation) => invitation.api_ca_secret.is_some(),
            // Only a new mesh gets HTTPS by default, because an existing one has clients.
            None => !Path::new(MESH_TOKEN).exists(),
        };
        let is_new_mesh = invitation.is_none() && !Path::new(MESH_TOKEN).exists();
        let mut invitation = plan_tokens(invitation, &mut files)?;
        if !Path::new(CONFIG).exists() {
            files.push((CONFIG.into(), SAMPLE.into(), PUBLIC));
        }
        let mut stored = Stored::read(&mut problems)?;
        stored.review_config(&mut problems);
        if is_https_mesh && !is_set_up() {
            stored.written.set(Key::ApiTls, fixed(Key::ApiTls, "on"));
        }
        let is_key_given = flags.iter().any(|(flag, _)| flag.key == Key::AdminPublicKey);
        // A host keeps its key, which may have replaced the one in an old invitation.
        if !is_key_given && stored.sources().get(Key::AdminPublicKey).is_none() {
            let key =
                if is_new_mesh { Some(plan_admin_key(&mut files)?) } else { invitation.admin_key };
            if let Some(key) = key {
                stored
                    .written
                    .set(Key::AdminPublicKey, fixed(Key::AdminPublicKey, &key.to_string()));
            }
        }
        let before = stored.sources();
        let removed_secrets = receiver_secrets::follow(&mut flags, &before, &stored.written)
            .map_err(|problem| SetupError::Settings(vec![problem]))?;
        let may_be_frozen =
            stored.is_released && flags.iter().all(|(flag, _)| flag.key != Key::ListenAddress);
        let mut sources = Sources::default();
        for (flag, given) in flags {
            problems.extend(stored.set(flag, &given).err());
            // Messages then name the flag, and not the file.
            match flag.key {
                _ if is_removal(&given) => {}
                Key::Check => sources.added_checks = Some(given),
                key => drop(sources.set(key, given)),
            }
        }
        stored.complete(&mut sources);
        TOKEN_FILES.iter().for_each(|(key, _)| sources.forget(*key));
        let mut mesh_tokens = fixed(Key::MeshToken, invitation.mesh_token.reveal());
        // During a rotation the file has several, and other bots may use any of them.
        let kept = tokens(MESH_TOKEN, Purpose::Mesh)?;
        if !kept.is_empty() {
            mesh_tokens.values = kept.iter().map(|token| token.reveal().to_owned()).collect();
        }
        sources.set(Key::MeshToken, mesh_tokens);
        sources.set(Key::Token, fixed(Key::Token, invitation.api_token.reveal()));
        let uses_https = sources.chooses(Key::ApiTls, "on");
        // A host that doesn't use the mesh's CA yet must still get the same one later.
        let has_ca = uses_https || invitation.api_ca_secret.is_some();
        let secret =
            has_ca.then(|| api_ca::plan(&invitation, !kept.is_empty(), &mut files)).transpose()?;
        invitation.api_ca_secret = secret.filter(|_| uses_https);
        stored.written.forget(Key::ApiCaKeyFile);
        sources.forget(Key::ApiCaKeyFile);
        let mut named = copied_files(&sources, &mut problems);
        if uses_https {
            let key_file = fixed(Key::ApiCaKeyFile, API_CA_KEY);
            problems.extend(contradiction(&stored.config, Key::ApiCaKeyFile, &key_file).err());
            stored.written.set(Key::ApiCaKeyFile, key_file);
            named.insert(API_CA_KEY.into());
        }
        let mut settings = Settings::parse(&sources, problems).map_err(SetupError::Settings)?;
        let is_written = sources.get(Key::ListenAddress) == stored.written.get(Key::ListenAddress);
        if may_be_frozen && is_written && !settings.derived.listen && is_frozen(&settings) {
            stored.written.forget(Key::ListenAddress);
            sources.forget(Key::ListenAddress);
            settings = Settings::parse(&sources, Vec::new()).map_err(SetupError::Settings)?;
        }
        invitation.admin_key = settings.admin_key;
        let is_offline = settings.derived.listen && settings.listen.ip().is_loopback();
        if is_offline && !own_address::any_on_loopback(&settings.seeds) {
            return Err(SetupError::NoAddress);
        }

        files.push((auto(), toml(&stored.written).into(), PUBLIC));
        if stored.has_new_variables {
            files.push((environment(), stored.variables.into(), PRIVATE));
        }
        if has_systemd && !service::has_unit() {
            let program = std::env::current_exe().unwrap_or_else(|_| "/usr/bin/canary-bot".into());
            files.push((service::UNIT.into(), service::unit(&program).into(), PUBLIC));
        }
        if has_systemd || service::has_unit() {
            own_text(Path::new(service::DROP_IN))?;
            let text = format!("{HEADER}\n{}", service::drop_in(&named));
            files.push((service::DROP_IN.into(), text.into(), PUBLIC));
        }
        let mut inputs = vec![CONFIG.into(), environment()];
        inputs.extend(TOKEN_FILES.map(|(_, path)| PathBuf::from(path)));
        inputs.extend(named);
        let added = difference(&sources, &before).into_iter().map(|entry| format!("Added {entry}"));
        let removed =
            difference(&before, &sources).into_iter().map(|entry| format!("Removed {entry}"));
        let entries = removed.chain(added).chain(removed_secrets).collect();
        Ok(Self { settings, invitation, files, inputs, entries })
    }
}

/// Turns single entries into the flag that sets the whole list with them, or without them.
pub(crate) fn edited(list: List, edit: Edit, given: Given) -> Result<Given, SetupError> {
    let stored = Stored::read(&mut Vec::new())?;
    let refusal = |problem| SetupError::Settings(vec![problem]);
    let sources = stored.sources();
    // Only checks are added to those of the user's files.
    let theirs =
        if list == List::Checks { sources.get(Key::Check) } else { stored.config.get(list.key()) };
    let mut values = list.entries(&sources);
    for text in &given.values {
        if let Some(Given { origin, values }) = theirs {
            let is_theirs =
                edit == Edit::Remove && list.find(values, text).map_err(refusal)?.is_some();
            if is_theirs || list != List::Checks {
                let has_secret =
                    list == List::Receivers && sources.get(Key::AlertTokenFile).is_some();
                let warning = match has_secret {
                    true => {
                        ". Whichever receiver is listed first there gets the secret from \
                         --alert-token-file"
                    }
                    false => "",
                };
                return Err(refusal(SettingError(format!(
                    "this command does not change {origin}; edit that file, then run `sudo \
                     canary-bot init`{warning}"
                ))));
            }
        }
        if edit == Edit::Add {
            list.add(&mut values, text).map_err(refusal)?;
            let others = theirs.into_iter().flat_map(|given| &given.values);
            list.check_name(text, values.iter().chain(others)).map_err(refusal)?;
        } else if let Some(position) = list.find(&values, text).map_err(refusal)? {
            values.remove(position);
        } else if let Some(origin) = table_with(list, &sources, text) {
            return Err(refusal(SettingError(format!(
                "this command does not change {origin}; edit that file"
            ))));
        } else {
            let (flag, all) = (list.key(), list.describe_all(&values));
            log::say(format!(
                "canary-bot: warning: this host has no such --{flag}; it has {all}. To remove an \
                 entry of the mesh file, use `config apply`"
            ));
        }
    }
    if edit == Edit::Add && given.values.iter().any(|text| !values.contains(text)) {
        return Err(refusal(SettingError(format!(
            "--{}: two of these entries differ only in their options, so one would replace the \
             other; pass only one of them",
            list.key()
        ))));
    }
    Ok(Given { values, ..given })
}

/// Where the user's file has a table for the entry that `text` means.
fn table_with(list: List, sources: &Sources, text: &str) -> Option<Origin> {
    let mut declared = sources.declared(Subject::of(list.key())?).into_iter();
    let found = declared.find(|Declared { definitions, origin, .. }| {
        matches!(origin, Origin::Table(..)) && definitions.iter().any(|of| list.is_called(of, text))
    });
    found.map(|declared| declared.origin)
}

/// The settings in the files of this host.
struct Stored {
    /// Those of the user, which never change.
    config: Sources,
    /// Those of `config.auto.toml`, and whether an early release wrote them.
    written: Sources,
    is_released: bool,
    /// The text of the file of variables, and whether a flag belongs there.
    variables: String,
    has_new_variables: bool,
}

impl Stored {
    fn read(problems: &mut Vec<SettingError>) -> Result<Self, SetupError> {
        let config = match Path::new(CONFIG).exists() {
            true => Sources::of_file(Path::new(CONFIG), problems),
            false => Sources::of_text(Path::new(CONFIG), SAMPLE, problems),
        };
        let text = own_text(&auto())?;
        let mut written = Sources::of_text(&auto(), &text, problems);
        for (key, value) in TOKEN_FILES.into_iter().chain([(Key::Tls, "shared")]) {
            let given = fixed(key, value);
            problems.extend(contradiction(&config, key, &given).err());
            written.set(key, given);
        }
        let (is_released, variables) = (!text.contains(ONLY_GIVEN), text_of(&environment())?);
        Ok(Self { config, written, is_released, variables, has_new_variables: false })
    }

    /// Puts a flag into its file. A URL may contain a secret, so it becomes a variable.
    fn set(&mut self, flag: &Flag, given: &Given) -> Result<(), SettingError> {
        if flag.key == Key::Check {
            return self.set_variable(ADDED_CHECKS, flag, &given.values);
        }
        contradiction(&self.config, flag.key, given)?;
        if flag.kind == ValueKind::Url {
            // A variable would hide later changes of the user's file.
            let is_needless = is_removal(given) || self.config.get(flag.key).is_some();
            let values = if is_needless { &[] } else { given.counted(flag) };
            return self.set_variable(&flag.variable(), flag, values);
        }
        let variables = Sources::of_variable_file(&environment(), &self.variables);
        contradiction(&variables, flag.key, given)?;
        match is_removal(given) {
            true => self.written.forget(flag.key),
            false => drop(self.written.set(flag.key, given.clone())),
        }
        Ok(())
    }

    fn set_variable(
        &mut self,
        name: &str,
        flag: &Flag,
        values: &[String],
    ) -> Result<(), SettingError> {
        let value = variable_value(values, flag.takes == FlagValues::Many);
        self.variables =
            with_variable(&self.variables, name, value.as_deref()).ok_or_else(|| {
                let path = environment();
                SettingError(format!(
                    "{} has an unclosed quote, so a line added after it would have no effect; \
                     close the quote",
                    path.display()
                ))
            })?;
        self.has_new_variables = environment().exists() || !self.variables.is_empty();
        Ok(())
    }

    /// All of them.
    fn sources(&self) -> Sources {
        let mut sources = Sources::default();
        self.complete(&mut sources);
        sources
    }

    /// Adds the settings that `sources` lacks, in the order of the bot.
    fn complete(&self, sources: &mut Sources) {
        sources.is_set_up = true;
        sources.set(Key::Tls, fixed(Key::Tls, "shared"));
        sources.add_below(Sources::of_variable_file(&environment(), &self.variables));
        sources.add_below(self.config.clone());
        sources.add_below(self.written.clone());
    }

    /// Finds settings and files of the user that do not fit shared TLS.
    fn review_config(&self, problems: &mut Vec<SettingError>) {
        let sources = &self.config;
        if sources.get(Key::MeshToken).is_some() {
            problems
                .push(SettingError(format!("{CONFIG} sets its own mesh-token; remove that line")));
        }
        let has_plain_token =
            sources.get(Key::MeshTokenFile).is_some() && sources.get(Key::Tls).is_none();
        if has_plain_token && !is_set_up() || sources.chooses(Key::PlainText, "send") {
            problems.push(SettingError(format!(
                "{CONFIG} is for a mesh that uses plain text, and this command would cut the host \
                 off from it; follow \"Switch to shared TLS\" in docs/guides/operate.md"
            )));
        }
        for (_, path) in TOKEN_FILES {
            let exposed = canary_net::files::exposed(Path::new(path));
            problems.extend(exposed.map(|why| SettingError(format!("{path}: {why}"))));
        }
    }
}

/// A setting that no user has given.
fn fixed(key: Key, value: &str) -> Given {
    Given { values: vec![value.to_owned()], origin: Origin::Flag(key) }
}

/// An empty value removes a setting.
fn is_removal(given: &Given) -> bool {
    given.values.iter().all(String::is_empty)
}

/// Fails if a file of the user has another value. It goes first, so `given` would have no effect.
fn contradiction(theirs: &Sources, key: Key, given: &Given) -> Result<(), SettingError> {
    match theirs.get(key).filter(|theirs| theirs.values != given.values) {
        Some(Given { origin, .. }) => Err(SettingError(format!(
            "{origin} has a different value, and this command does not change that line; remove it"
        ))),
        None => Ok(()),
    }
}

/// Whether the bot is better off without its listen address: it finds the same one by itself, or
/// the address does not last.
fn is_frozen(settings: &Settings) -> bool {
    let address = settings.listen.ip();
    !own_address::is_here(address)
        || own_address::is_passing(address)
        || !address.is_loopback() && address == own_address::searched(&settings.seeds)
}

/// The files that settings and the options of URLs name. The service gets a copy of each.
fn copied_files(sources: &Sources, problems: &mut Vec<SettingError>) -> BTreeSet<PathBuf> {
    let mut files = BTreeSet::new();
    for NamedFiles { origin, paths } in named_files::all(sources) {
        // The message has no path, because a user may have written the secret there.
        if paths.iter().any(|path| !path.starts_with('/') || path.contains(char::is_control)) {
            problems.push(SettingError(format!(
                "{origin}: the service runs in a different directory; use an absolute path for \
                 each file"
            )));
        }
        files.extend(paths.into_iter().map(PathBuf::from));
    }
    // These are copies already.
    files.retain(|path| !path.starts_with("/run/credentials"));
    files
}

/// Adds the files of tokens that are missing, and returns the invitation of this host's mesh.
fn plan_tokens(
    given: Option<Invitation>,
    files: &mut Vec<(PathBuf, Vec<u8>, u32)>,
) -> Result<Invitation, SetupError> {
    let new = || Token::generate().map_err(|error| SetupError::Random(error.to_string()));
    let (mesh, api) = (tokens(MESH_TOKEN, Purpose::Mesh)?, tokens(TOKEN, Purpose::Mesh)?);
    let invitation = match given {
        Some(invitation) => invitation,
        None => Invitation {
            mesh_token: mesh.first().cloned().map_or_else(new, Ok)?,
            api_token: api.last().cloned().map_or_else(new, Ok)?,
            api_ca_secret: None,
            admin_key: None,
        },
    };
    let has = |all: &[Token], one: &Token| all.iter().any(|token| token.reveal() == one.reveal());
    let line = |token: &Token| format!("{}\n", token.reveal()).into_bytes();
    if mesh.is_empty() {
        files.push((MESH_TOKEN.into(), line(&invitation.mesh_token), PRIVATE));
    } else if !has(&mesh, &invitation.mesh_token) {
        return Err(SetupError::OtherMesh(MESH_TOKEN));
    }
    // The package makes a token on each host. It stays valid, and that of the mesh is added. A host
    // that is set up keeps its file: the token of the invitation may have been replaced on purpose.
    if api.is_empty() || !has(&api, &invitation.api_token) && !is_set_up() {
        files.push((TOKEN.into(), appended(TOKEN, line(&invitation.api_token))?, PRIVATE));
    }
    if tokens(OPERATOR_TOKEN, Purpose::Operator)?.is_empty() {
        files.push((OPERATOR_TOKEN.into(), line(&new()?), PRIVATE));
    }
    // The package lists the API token, because only it knows who made that file.
    let adopted: String = [MESH_TOKEN, OPERATOR_TOKEN]
        .into_iter()
        .filter(|path| Path::new(path).exists() && !auto().exists())
        .flat_map(|path| [path, "\n"])
        .collect();
    if !adopted.is_empty() {
        files.push((ADOPTED.into(), appended(ADOPTED, adopted.into())?, PUBLIC));
    }
    Ok(invitation)
}

/// Adds the administrator's key for a new mesh unless the host has one, and returns its public
/// half.
fn plan_admin_key(files: &mut Vec<(PathBuf, Vec<u8>, u32)>) -> Result<PublicKey, SetupError> {
    let path = Path::new(admin_key::PATH);
    if path.exists() {
        let unusable =
            |why| SetupError::Settings(vec![SettingError(format!("{}: {why}", path.display()))]);
        return Ok(admin_key::read(path).map_err(unusable)?.public());
    }
    let key = admin_key::generate().map_err(SetupError::Random)?;
    files.push((path.into(), admin_key::file_text(&key).into(), PRIVATE));
    Ok(key.public())
}

/// The tokens in a file; none if it does not exist.
fn tokens(path: &str, purpose: Purpose) -> Result<Vec<Token>, SetupError> {
    let file = Path::new(path).exists().then(|| path.into());
    let source = TokenSource { file, purpose, given: Vec::new() };
    source.load().map_err(|why| SetupError::Settings(vec![SettingError(why)]))
}

/// The text of a file, as the bot reads it; empty if it does not exist.
pub(super) fn text_of(path: &Path) -> Result<String, SetupError> {
    let text = if path.exists() { file::read(path) } else { Ok(String::new()) };
    text.map_err(|why| {
        SetupError::Settings(vec![SettingError(format!("{} {why}", path.display()))])
    })
}

/// A file with further lines, in UTF-8.
fn appended(path: &str, lines: Vec<u8>) -> Result<Vec<u8>, SetupError> {
    let mut text = text_of(Path::new(path))?;
    if !text.is_empty() && !text.ends_with('\n') {
        text.push('\n');
    }
    Ok([text.into_bytes(), lines].concat())
}

/// The text of a file that an earlier run wrote. It is an error if the file is another one.
fn own_text(path: &Path) -> Result<String, SetupError> {
    let text = text_of(path)?;
    match text.trim_start() {
        start if start.is_empty() || start.starts_with(HEADER) => Ok(text),
        _ => Err(SetupError::Foreign(path.to_owned())),
    }
}

fn toml(settings: &Sources) -> String {
    let settings = canary_config::write::settings(settings);
    format!("{HEADER} Settings in config.toml override these.\n{ONLY_GIVEN}\n{settings}")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// These lines look like comments, but they are a file format. Files on users' disks already
    /// contain them. With another `HEADER`, `init` and `join` would refuse those files as foreign.
    /// With another `ONLY_GIVEN`, they could drop a listen address that the user chose.
    #[test]
    fn the_markers_in_generated_files_never_change() {
        assert_eq!(HEADER, "# Written by canary-bot init or join.");
        assert_eq!(ONLY_GIVEN, "# It has only the addresses that were given as flags.");
    }
}
