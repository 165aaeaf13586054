//! Invisible characters that belong to words and emoji. Marks and the reasons of silences keep them.
//!
//! 0.5.0 refuses a text that has one. So each travels between bots as a narrow space, which
//! has as many bytes.

use crate::identity::is_invisible;

/// The zero width non-joiner, the zero width joiner, and the selector of the emoji style.
const JOINERS: [char; 3] = ['\u{200c}', '\u{200d}', '\u{fe0f}'];
const STAND_INS: [char; 3] = ['\u{200a}', '\u{2006}', '\u{2005}'];

/// Whether a character is invisible, and no joiner.
pub fn is_unprintable(c: char) -> bool {
    is_invisible(c) && !JOINERS.contains(&c)
}

/// A text as it travels between bots.
pub fn encode(text: &str) -> String {
    translate(&text.replace(STAND_INS, " "), JOINERS, STAND_INS)
}

/// Reverses [`encode`].
pub fn decode(text: &str) -> String {
    translate(text, STAND_INS, JOINERS)
}

fn translate(text: &str, from: [char; 3], to: [char; 3]) -> String {
    text.chars().map(|c| from.iter().position(|one| *one == c).map_or(c, |at| to[at])).collect()
}
