//! Tokens from values and from files.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::path::{Path, PathBuf};

use canary_net::{Token, TokenError};

use crate::text::{is_unreplaced, trimmed, unquoted};

/// The most tokens that are valid at once. More are a mistake, and every request is compared with
/// all of them.
const TOKENS_MAX: usize = 64;
/// Largest token file in bytes.
pub const TOKEN_FILE_BYTES_MAX: u64 = 128 * 1024;
/// A shorter token causes a warning, because the rate limit alone does not prevent guessing. A
/// shorter part of a text does not count as a token: a password may contain a comma.
pub(crate) const TOKEN_LENGTH_MIN: usize = 16;

pub const NO_TOKEN: &str = "the file contains no token; put one token on each line (a line \
    that starts with # is a comment)";
const NO_CREDENTIALS: &str =
    "; systemd didn't pass any credentials: in an LXC or Incus container, enable nesting";

/// Whether a path is that of a credential of systemd, and the service has none at all.
fn lacks_credentials(path: &Path) -> bool {
    path.starts_with("/run/credentials") && !path.parent().is_some_and(Path::exists)
}

/// Who presents the tokens. This decides how quotes and commas in them are read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Purpose {
    /// Clients present them to this bot to read data. The bot accepts every way to read the text.
    #[default]
    Api,
    /// Clients present them to this bot to change the mesh.
    Operator,
    /// Bots present them to each other. So all bots must read a text in the same way, including
    /// released ones.
    Mesh,
    /// This bot presents the first one to a server of another kind. Such tokens may be longer, or
    /// have the form `USER:PASSWORD`.
    Receiver,
}

/// The sources of tokens.
#[derive(Clone, Debug, Default)]
pub struct TokenSource {
    pub given: Vec<Token>,
    pub file: Option<PathBuf>,
    pub purpose: Purpose,
}

/// Tokens, and warnings about how they are written.
#[derive(Debug, Default)]
pub struct Loaded {
    /// The first one is presented to others.
    pub tokens: Vec<Token>,
    pub warnings: Vec<String>,
}

impl TokenSource {
    /// Adds a token that is given as a value. Returns a warning if it has a character that is
    /// probably not intended.
    pub(crate) fn give(&mut self, text: &str) -> Result<Option<String>, TokenError> {
        let (token, others, warning) = self.interpret(text)?;
        self.given.push(token);
        self.given.extend(others);
        Ok(warning)
    }

    /// All tokens that are valid now. An error contains the name of the file.
    pub fn load(&self) -> Result<Vec<Token>, String> {
        self.read().map(|loaded| loaded.tokens)
    }

    /// The first token of a file, for a client that presents it. Later lines may be notes.
    pub fn first(path: &Path) -> Result<Token, String> {
        let source = Self { file: Some(path.to_owned()), ..Self::default() };
        let first = source.load().and_then(|tokens| {
            tokens.into_iter().next().ok_or_else(|| format!("{}: {NO_TOKEN}", path.display()))
        });
        first.or_else(|why| {
            let text = source.contents().map_err(|_| why.clone())?;
            let line = token_lines(&text).next();
            line.and_then(|(line, _)| Token::new(line).ok()).ok_or(why)
        })
    }

    /// Like [`Self::load`], with warnings.
    pub fn read(&self) -> Result<Loaded, String> {
        let mut loaded = Loaded { tokens: self.given.clone(), warnings: Vec::new() };
        if let Some(path) = &self.file {
            // If this is no path, the user may have written a token instead of the name of a file.
            let is_path = ["/", "./", "../", "~/", "$HOME/"]
                .iter()
                .any(|start| path.to_string_lossy().starts_with(start))
                || path.parent().is_some_and(Path::is_dir)
                || path.exists();
            let (named, advice) = match std::path::absolute(path) {
                Ok(path) if lacks_credentials(&path) => {
                    (path.display().to_string(), NO_CREDENTIALS)
                }
                Ok(path) if is_path => (path.display().to_string(), ""),
                _ => (
                    "the token file".to_owned(),
                    "; pass the file's full path, not the token itself",
                ),
            };
            let text = self
                .contents()
                .map_err(|error| format!("{named} cannot be read: {error}{advice}"))?;
            let before = loaded.tokens.len();
            let mut parts = Vec::new();
            for (text, line) in token_lines(&text) {
                let at = |what: String| format!("{}: line {line}: {what}", path.display());
                let (token, others, warning) = self
                    .interpret(text)
                    .map_err(|error| at(format!("{error}; put one token on each line")))?;
                loaded.tokens.push(token);
                parts.extend(others);
                loaded.warnings.extend(warning.map(at));
            }
            // Without any token, the port that this file protects would be open.
            if loaded.tokens.len() == before {
                return Err(format!("{}: {NO_TOKEN}", path.display()));
            }
            // A bot must still start with the maximum number of lines.
            let room = TOKENS_MAX.saturating_sub(loaded.tokens.len());
            loaded.tokens.extend(parts.into_iter().take(room));
        }
        if loaded.tokens.len() > TOKENS_MAX {
            return Err(format!(
                "there are {} tokens; at most {TOKENS_MAX} are allowed",
                loaded.tokens.len()
            ));
        }
        Ok(loaded)
    }

    /// The warning about the first token of a file, with its line, for a client whose token is not
    /// accepted. A pipe is not read, because it can be read only once.
    pub fn first_warning(path: &Path) -> Option<String> {
        let source = Self { file: Some(path.to_owned()), ..Self::default() };
        let loaded = path.is_file().then(|| source.read().ok())??;
        // Without a warning about the first token, the first warning is about another one.
        source.interpret(loaded.tokens.first()?.reveal()).ok()?.2?;
        loaded.warnings.first()?.split(';').next().map(str::to_owned)
    }

    /// Reads a text as a token. Returns the text itself, the other ways to read it, and a warning
    /// if there is more than one.
    fn interpret(&self, text: &str) -> Result<(Token, Vec<Token>, Option<String>), TokenError> {
        let is_receiver = self.purpose == Purpose::Receiver;
        let token = if is_receiver { Token::of_another(text) } else { Token::new(text) }?;
        if is_unreplaced(text) {
            let words =
                "the token is a placeholder or an unexpanded variable; use the actual token";
            return Ok((token, Vec::new(), Some(words.to_owned())));
        }
        // No bearer token has any of these (RFC 6750 section 2.1), but a password may.
        let is_unusual = |c: char| match is_receiver {
            true => unquoted(text) != text,
            false => "\"',;#[]".contains(c),
        };
        let found = text.chars().zip(1..).find(|(c, _)| is_unusual(*c));
        let others = if self.purpose == Purpose::Api { tokens_in(text) } else { Vec::new() };
        let others: Vec<_> = others.into_iter().filter_map(|text| Token::new(text).ok()).collect();
        let what = match found {
            Some((c, at)) => {
                let name = match c {
                    ',' => "a comma",
                    ';' => "a semicolon",
                    '#' => "#",
                    '[' | ']' => "a bracket",
                    _ => "a quote",
                };
                format!("character {at} of the token is {name}")
            }
            None if named_value(text).is_some() => "the token starts with a name and =".to_owned(),
            None => return Ok((token, others, None)),
        };
        let remedy = match self.purpose {
            Purpose::Api | Purpose::Operator if others.is_empty() => {
                "it's treated as part of the token; list each token separately"
            }
            Purpose::Api | Purpose::Operator => {
                "the API accepts both the whole string and each token in it; list each token \
                 separately, without quotes or brackets"
            }
            Purpose::Mesh => {
                "it's treated as part of the token; to remove it, rotate the token on every node"
            }
            Purpose::Receiver => "it's sent as part of the token; remove the quotes",
        };
        Ok((token, others, Some(format!("{what}; {remedy}"))))
    }

    /// The text of the file; empty if there is no file.
    fn contents(&self) -> std::io::Result<String> {
        let Some(path) = &self.file else {
            return Ok(String::new());
        };
        let bytes = canary_net::files::read(path, TOKEN_FILE_BYTES_MAX)?;
        if bytes.len() as u64 > TOKEN_FILE_BYTES_MAX {
            let words = format!("it's larger than {TOKEN_FILE_BYTES_MAX} bytes");
            return Err(std::io::Error::other(words));
        }
        let text = canary_net::files::text(&bytes).map_err(std::io::Error::other)?;
        Ok(text.into_owned())
    }

    pub fn fingerprint(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        self.contents().map_err(|error| error.to_string()).hash(&mut hasher);
        hasher.finish()
    }
}

/// The lines of a token file that are neither empty nor comments, with their numbers.
pub fn token_lines(text: &str) -> impl Iterator<Item = (&str, usize)> {
    let lines = text.lines().map(trimmed).zip(1..);
    lines.filter(|(line, _)| !line.is_empty() && !line.starts_with('#'))
}

/// The tokens in a text that is no bearer token itself: `"A"`, `["A"]`, `A,B`, `A;` and `token=A`.
/// Empty if a part is short enough to be guessed: the text may be a password with a comma in it.
fn tokens_in(text: &str) -> Vec<&str> {
    let parts = text.split([',', ';']).map(|part| named_value(part).unwrap_or(part));
    let parts = parts.map(|part| part.trim_matches(['"', '\'', '[', ']']));
    let parts: Vec<_> = parts.filter(|part| !part.is_empty()).collect();
    let can_be_guessed = |part: &&str| part.len() < TOKEN_LENGTH_MIN;
    if parts == [text] || parts.iter().any(can_be_guessed) {
        return Vec::new();
    }
    parts
}

/// The value in `token=VALUE`, for any name that ends with `token`.
fn named_value(text: &str) -> Option<&str> {
    let (name, value) = text.split_once('=')?;
    (name.to_ascii_lowercase().ends_with("token") && !value.is_empty()).then_some(value)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    const A: &str = "first-token-of-mine-1";
    const B: &str = "second-token-of-mine-2";

    fn with_file<T>(text: &str, read: impl FnOnce(&Path) -> T) -> T {
        let name =
            format!("canary-tokens-{}-{:?}", std::process::id(), std::thread::current().id());
        let file = std::env::temp_dir().join(name);
        std::fs::write(&file, text).unwrap();
        let result = read(&file);
        std::fs::remove_file(&file).unwrap();
        result
    }

    /// The tokens in a file with this text, and the warnings about them.
    fn read(purpose: Purpose, text: &str) -> Result<(Vec<String>, String), String> {
        let loaded = with_file(text, |file| {
            TokenSource { file: Some(file.into()), purpose, given: Vec::new() }.read()
        });
        let text = |token: &Token| token.reveal().to_owned();
        loaded.map(|read| (read.tokens.iter().map(text).collect(), read.warnings.join("\n")))
    }

    #[test]
    fn a_token_of_the_api_opens_it_however_its_line_was_written() {
        for (text, expected) in [
            (format!("\u{feff}{A}\r\n\r\n{B}"), vec![A, B]),
            (format!("# of the API\n{A}\u{a0}\n"), vec![A]),
        ] {
            assert_eq!(read(Purpose::Api, &text).unwrap(), (to_texts(&expected), String::new()));
        }
        for (text, also, location) in [
            (format!("\"{A}\""), vec![A], "line 1: character 1 of the token is a quote"),
            (format!("{A},{B}"), vec![A, B], "character 22 of the token is a comma"),
            (format!("\"{A},{B}\""), vec![A, B], "character 1 "),
            (format!("{A};"), vec![A], "character 22 of the token is a semicolon"),
            (format!("\"{A}\",\"{B}\""), vec![A, B], "character 1 "),
            (format!("MESH_TOKEN='{A}'"), vec![A], "character 12 "),
            (format!("[\"{A}\",\"{B}\"]"), vec![A, B], "character 1 of the token is a bracket"),
            (format!("token={A}"), vec![A], "a name and ="),
        ] {
            let (tokens, warnings) = read(Purpose::Api, &text).unwrap();
            // The whole text must remain valid as a token.
            assert_eq!(tokens[0], text);
            assert_eq!(tokens[1..], to_texts(&also), "{text}");
            assert!(warnings.contains(location) && !warnings.contains("mine"), "{warnings}");
        }
        // A part of a password must not open the API.
        for password in ["kJ8s7-a-long-password,swordfish", "a;b;c"] {
            assert_eq!(read(Purpose::Api, password).unwrap().0, [password]);
        }
    }

    #[test]
    fn mesh_tokens_are_read_as_released_bots_read_them() {
        for text in [format!("\"{A}\""), format!("{A},{B}"), format!("{A};"), format!("token={A}")]
        {
            let (tokens, warnings) = read(Purpose::Mesh, &text).unwrap();
            assert_eq!(tokens, [text]);
            assert!(warnings.contains("line 1") && warnings.contains("rotate"), "{warnings}");
        }
    }

    #[test]
    fn a_comment_is_never_a_token() {
        for purpose in [Purpose::Api, Purpose::Operator, Purpose::Mesh, Purpose::Receiver] {
            for comment in [format!("#{B}"), format!("  #{B}"), "# user:note".into(), "#".into()] {
                let loaded = read(purpose, &format!("{comment}\n{A}\n{comment}\n"));
                assert_eq!(loaded, Ok((to_texts(&[A]), String::new())), "{purpose:?} {comment}");
                let said = read(purpose, &format!("{comment}\n")).unwrap_err();
                assert!(said.ends_with(NO_TOKEN) && !said.contains("mine"), "{said}");
            }
        }
    }

    #[test]
    fn a_client_never_presents_a_comment() {
        for (text, expected) in [
            (format!("#{B}\n{A}\n"), Some(A)),
            (format!("#{B}\n{A}\nfrom the vault\n"), Some(A)),
            (format!("#{B}\n"), None),
        ] {
            let first = with_file(&text, TokenSource::first);
            assert_eq!(first.as_ref().ok().map(Token::reveal), expected, "{text}");
        }
    }

    #[test]
    fn a_line_that_is_no_token_is_named_with_the_character() {
        let said = read(Purpose::Api, &format!("{A}\n{A} {B}\n")).unwrap_err();
        assert!(
            said.contains("line 2: character 22 of a token is white space")
                && !said.contains("mine"),
            "{said}"
        );
    }

    fn to_texts(tokens: &[&str]) -> Vec<String> {
        tokens.iter().map(|token| (*token).to_owned()).collect()
    }
}
