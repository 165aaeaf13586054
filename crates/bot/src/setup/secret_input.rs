//! Reads an invitation or a token from a terminal, a pipe or a file.

use std::io::{self, IsTerminal as _, Read, Write as _};

use canary_daemon::log;
use canary_net::files::{self, NotText};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::termios::{LocalModes, OptionalActions, SpecialCodeIndex, tcgetattr, tcsetattr};

use super::invitation::Invitation;

/// Most bytes that are searched for a secret.
const INPUT_BYTES_MAX: usize = 64 * 1024;
const CTRL_C: u8 = 3;

/// The text on standard input. `name` says which secret the user should give.
pub(crate) fn from_stdin(name: &str) -> io::Result<String> {
    if io::stdin().is_terminal() {
        return ask(name);
    }
    if !has_input() {
        log::say(format!("canary-bot: waiting for {name} on standard input"));
    }
    read(io::stdin(), false)
}

/// Whether standard input has data, or ends, within two seconds.
pub(crate) fn has_input() -> bool {
    let (stdin, time) = (io::stdin(), Timespec { tv_sec: 2, tv_nsec: 0 });
    poll(&mut [PollFd::new(&stdin, PollFlags::IN)], Some(&time)) != Ok(0)
}

/// Reads until there is an invitation or the input ends. On a terminal it also ends if no further
/// line of a paste follows.
pub(crate) fn read(mut source: impl Read, is_terminal: bool) -> io::Result<String> {
    let (mut bytes, mut part) = (Vec::new(), [0; 4096]);
    loop {
        let count = source.read(&mut part)?;
        bytes.extend(&part[..count]);
        let text = files::lossy_text(&bytes);
        if is_terminal && bytes.contains(&CTRL_C) {
            return Err(io::ErrorKind::Interrupted.into());
        }
        let has_ended =
            count == 0 || bytes.len() > INPUT_BYTES_MAX || Invitation::find(&text).is_ok();
        if has_ended || is_terminal && !text.trim().is_empty() && !has_input() {
            if text.contains('\0') && Invitation::find(&text).is_err() {
                return Err(io::Error::other(NotText::ZeroBytes));
            }
            return Ok(text.into_owned());
        }
    }
}

/// Reads a secret from the terminal without showing it.
fn ask(name: &str) -> io::Result<String> {
    let stdin = io::stdin();
    let before = tcgetattr(&stdin)?;
    let mut hidden = before.clone();
    // Ctrl-C ends the line instead of the process, so that the terminal is restored.
    hidden.local_modes.remove(LocalModes::ECHO | LocalModes::ISIG);
    hidden.special_codes[SpecialCodeIndex::VEOL] = CTRL_C;
    tcsetattr(&stdin, OptionalActions::Now, &hidden)?;
    let _ = write!(io::stderr(), "Paste {name} and press Enter (input is hidden): ");
    let text = read(&stdin, true);
    let _ = writeln!(io::stderr());
    // Discard further pasted lines, which the shell would run.
    tcsetattr(&stdin, OptionalActions::Flush, &before)?;
    text
}
