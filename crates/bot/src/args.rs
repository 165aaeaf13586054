//! Arguments that several commands have.

use clap::builder::{Str, StyledStr};
use clap::{Arg, Command};

/// A command that only has subcommands.
pub(crate) fn group(name: &'static str, about: &'static str) -> Command {
    Command::new(name).about(about).subcommand_required(true).arg_required_else_help(true)
}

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
