//! Arguments that several commands have.

use canary_config::flags;
use clap::Arg;
use clap::builder::{PossibleValuesParser, Str, StyledStr};

use crate::render::matrix::{METRIC_ALIASES, METRICS};

/// A flag that takes a value.
pub(crate) fn option(
    name: &'static str,
    value_name: impl Into<Str>,
    help: impl Into<StyledStr>,
) -> Arg {
    Arg::new(name).long(name).value_name(value_name.into()).help(help.into())
}

pub(crate) fn switch(name: &'static str, help: &'static str) -> Arg {
    Arg::new(name).long(name).action(clap::ArgAction::SetTrue).help(help)
}

pub(crate) fn form_args() -> [Arg; 2] {
    [
        switch("json", "Print JSON").conflicts_with("plain"),
        switch("plain", "Print tab-separated columns without a header"),
    ]
}

/// Flags that select the bot to ask, its token, and the authorities to trust.
pub(crate) fn server_args() -> [Arg; 3] {
    let server = "API address of the bot to query, such as owl:8080 or https://owl/canary \
        [default: the bot on this host]";
    let token =
        "File with an API token on its first line [default: the token of the bot on this host]";
    let ca = "PEM file with the CAs to trust for HTTPS [default: the system CAs]";
    [
        option("server", "URL", server).env("CANARY_SERVER"),
        option("token-file", "PATH", token).env("CANARY_TOKEN_FILE"),
        option("ca-cert-path", "PATH", ca).env("CANARY_CA_CERT_PATH"),
    ]
}

/// The same, and the flag that selects a network.
pub(crate) fn network_args() -> [Arg; 4] {
    let [server, token, ca] = server_args();
    let help =
        "Additional network to query, as named in the bot's --network [default: the main network]";
    [option("network", "NAME", help), server, token, ca]
}

/// The two nodes of a pair.
pub(crate) fn pair() -> [Arg; 2] {
    let node = |name: &'static str| Arg::new(name).required(true).value_name(name.to_uppercase());
    [node("source").help("One node"), node("target").help("The other node")]
}

/// Replaces the help of a shared argument that has another meaning in one command.
pub(crate) fn with_help(id: &'static str, help: &'static str) -> impl Fn(Arg) -> Arg {
    move |arg| if arg.get_id() == id { arg.help(help) } else { arg }
}

/// How to write a time, for the help.
pub(crate) const TIME_FORMS: &str = "such as 10:42, \"yesterday 10:42\", -2h or RFC 3339. Times are in UTC \
    unless you add a time zone";

/// An earlier time.
pub(crate) fn at() -> Arg {
    option("at", "TIME", format!("Show the state at an earlier time, {TIME_FORMS}"))
        .allow_hyphen_values(true)
}

/// The start and the end of a period.
pub(crate) fn period() -> [Arg; 2] {
    let from =
        option("from", "TIME", format!("Start of the period (or a whole range), {TIME_FORMS}"));
    let to = option(
        "to",
        "TIME",
        "End of the period; a date without a time means the end of that day [default: now]",
    );
    [from.alias("since"), to.alias("until")].map(|arg| arg.allow_hyphen_values(true))
}

/// Every setting of a bot.
pub(crate) fn settings() -> impl Iterator<Item = Arg> {
    flags::with_headings().map(|(heading, flag)| flag.arg().help_heading(heading))
}

/// A flag that takes one of a few words.
pub(crate) fn one_of(
    name: &'static str,
    help: &'static str,
    values: &'static [&'static str],
) -> Arg {
    option(name, name.to_uppercase(), help).value_parser(PossibleValuesParser::new(values))
}

/// What the cells of a matrix show.
pub(crate) fn metric() -> Arg {
    let help = "Metric to show. Use failures (or loss) for failed probes, and packet-loss \
            (or packets) for packet loss";
    let names = METRICS.into_iter().chain(METRIC_ALIASES.map(|(alias, _)| alias));
    option("metric", "METRIC", help)
        .value_parser(PossibleValuesParser::new(names))
        .default_value("total")
}
