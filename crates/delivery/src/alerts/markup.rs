//! Keeps names from being read as markup.
//!
//! Hosts choose their own names and labels, so a name mustn't be able to mention a channel. But
//! people also paste names into commands, so host names, addresses and URLs must arrive unchanged.
//! Each format therefore escapes a text, or shows the doubtful words as code.

use canary_net::origin::Origin;

/// Punctuation that belongs to the sentence, and not to the word before it.
const CLOSING: [char; 5] = ['.', ',', ';', ':', ')'];
/// Characters that start a mention, a link or emphasis in some chat tool.
const SPECIAL: [char; 12] = ['@', '<', '>', '[', ']', '*', '~', '|', '\\', '&', '#', '`'];

/// A part of a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Span<'a> {
    /// No chat tool finds markup in it.
    Prose(&'a str),
    /// A command that was in backticks, or a word that a chat tool might interpret.
    Code(&'a str),
}

/// Splits a text into prose and code.
pub(super) fn spans(text: &str) -> Vec<Span<'_>> {
    let mut spans = Vec::new();
    let mut prose_start = 0;
    let mut rest = text;
    loop {
        rest = rest.trim_start_matches(|c: char| c.is_whitespace() || c == '(');
        if rest.is_empty() {
            break;
        }
        let start = text.len() - rest.len();
        let word = rest.split(char::is_whitespace).next().unwrap_or(rest);
        let bare = word.trim_end_matches(CLOSING);
        // An IPv6 address may end in two colons.
        let bare =
            if word[bare.len()..].starts_with("::") { &word[..bare.len() + 2] } else { bare };
        let (code, length) = match command_at(rest) {
            Some(command) => (command, command.len() + 2),
            None if could_be_markup(bare) => (bare, bare.len()),
            None => {
                rest = &rest[word.len()..];
                continue;
            }
        };
        spans.extend([Span::Prose(&text[prose_start..start]), Span::Code(code)]);
        prose_start = start + length;
        rest = rest[length..].trim_start_matches(CLOSING);
    }
    spans.push(Span::Prose(&text[prose_start..]));
    spans.retain(|span| *span != Span::Prose(""));
    spans
}

/// The command in backticks that a text starts with, if any.
fn command_at(text: &str) -> Option<&str> {
    let (command, after) = text.strip_prefix('`')?.split_once('`')?;
    let ends_word =
        after.trim_start_matches(CLOSING).chars().next().is_none_or(char::is_whitespace);
    let is_one_line = !command.trim().is_empty() && !command.contains('\n');
    (ends_word && is_one_line).then_some(command)
}

fn could_be_markup(word: &str) -> bool {
    if ["->", "<->"].contains(&word) {
        return false;
    }
    let has_emphasis = word.match_indices('_').any(|(at, _)| {
        !word[..at].ends_with(char::is_alphanumeric)
            || !word[at + 1..].starts_with(char::is_alphanumeric)
    });
    // The `:100:` in an IPv6 address is also an emoji.
    let is_time = word.split(':').all(|part| part.len() == 2 && part.parse::<u8>().is_ok());
    let has_emoji = word.matches(':').count() > 1 && !is_time;
    word.contains(SPECIAL) || word.contains("://") || has_emphasis || has_emoji
}

/// For Mattermost, Discord and Google Chat. They don't share a way to escape a character, but all
/// leave code alone.
pub(super) fn markdown(text: &str) -> String {
    let mut marked = String::new();
    // Mattermost and Google Chat look for tags before they look for code.
    for span in spans(&without_tags(text)) {
        match span {
            Span::Prose(prose) => marked += prose,
            Span::Code(code) => marked += &format!("`{}`", code.replace('`', "'")),
        }
    }
    marked
}

/// For Telegram, which finds mentions anywhere except in code.
pub(super) fn html(text: &str) -> String {
    let mut marked = String::new();
    for span in spans(text) {
        match span {
            Span::Prose(prose) => marked += &escape(prose),
            Span::Code(code) => marked += &format!("<code>{}</code>", escape(code)),
        }
    }
    marked
}

/// Escapes the three characters that Slack and HTML reserve.
pub(super) fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

/// For a text that may be passed on to any chat tool, so that no escape is known to work. A
/// character that would start a mention or a disguised link becomes a similar one. Host names,
/// addresses and URLs have no such characters.
pub(super) fn without_mentions(text: &str) -> String {
    let mut safe = String::new();
    for word in without_tags(text).split_inclusive(char::is_whitespace) {
        if is_url(word) {
            safe += word;
            continue;
        }
        for (at, sign) in word.char_indices() {
            let (before, after) = (&word[..at], &word[at + sign.len_utf8()..]);
            let starts_word = !before.ends_with(char::is_alphanumeric);
            safe.push(match sign {
                '@' if starts_word => '＠',
                '~' if starts_word && after.starts_with(char::is_alphabetic) => '～',
                '&' if after.contains(';') => '＆',
                ']' if after.starts_with('(') => '］',
                sign => sign,
            });
        }
    }
    safe
}

fn is_url(word: &str) -> bool {
    let bare = word.trim_end().trim_start_matches('(').trim_end_matches(CLOSING);
    bare.parse::<Origin>().is_ok() && !bare.contains("](")
}

/// Replaces the `<` of anything like `<!here>` or `<users/all>`.
fn without_tags(text: &str) -> String {
    let last_end = text.rfind('>').unwrap_or_default();
    let mut safe = String::new();
    for (at, sign) in text.char_indices() {
        let starts_tag = sign == '<' && at < last_end && !text[at..].starts_with("<->");
        safe.push(if starts_tag { '‹' } else { sign });
    }
    safe
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markdown_shows_doubtful_words_as_code() {
        for (text, expected) in [
            ("www.example.net and web_1 (10.0.0.1:80) at 11:38:49.", None),
            ("a -> b, and c <-> d", None),
            ("Run `journalctl -u canary-bot` there, or `ssh -J a b`.", None),
            ("db (fd00:100:1::5) is down", Some("db (`fd00:100:1::5`) is down")),
            ("at fd00:100::, too", Some("at `fd00:100::`, too")),
            ("http://[fd00::1]/~a?b&c fails.", Some("`http://[fd00::1]/~a?b&c` fails.")),
            ("_ldap._tcp.example.net", Some("`_ldap._tcp.example.net`")),
            ("@all, ~town and &#64;here", Some("`@all`, `~town` and `&#64;here`")),
            ("<!here> <users/all>", Some("`‹!here>` `‹users/all>`")),
            ("**a** [b](https://c)", Some("`**a**` `[b](https://c`)")),
            ("`a`@all \\` @all", Some("`'a'@all` `\\'` `@all`")),
            ("`` @all ` ü", Some("`''` `@all` `'` ü")),
        ] {
            assert_eq!(markdown(text), expected.unwrap_or(text));
        }
    }

    #[test]
    fn html_is_escaped_inside_and_outside_code() {
        assert_eq!(html("a -> <b> @c"), "a -&gt; <code>&lt;b&gt;</code> <code>@c</code>");
    }

    #[test]
    fn an_unknown_tool_gets_addresses_unchanged_and_no_mentions() {
        for (text, expected) in [
            ("www.example.net, [fd00::1]:80 and dns:www.example.net@10.0.0.2", None),
            ("http://[fd00::1]/~a/@b?c&d; fails", None),
            ("Run `canary-bot doctor`: a <-> b loses <1%", None),
            ("@all a.@here ~town", Some("＠all a.＠here ～town")),
            ("<!here> &#64;all [a](b)", Some("‹!here> ＆#64;all [a］(b)")),
        ] {
            assert_eq!(without_mentions(text), expected.unwrap_or(text));
        }
    }
}
