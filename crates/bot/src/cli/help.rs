//! The layout of the help: an example first, and the commands in groups.

use clap::Command;

const EXAMPLE: &str = "\
Example:
  sudo canary-bot init         on the first host; it shows an invitation
  sudo canary-bot join HOST    on every other host
  sudo canary-bot status       what is wrong, in one sentence";

/// The description of a command is cut at a comma only after so many characters.
const SHORT_MIN: usize = 24;

/// A command that no group names is in the last one.
const GROUPS: [(&str, &str); 5] = [
    ("Start", "demo init join run"),
    ("See the present", "status top matrix nodes pairs reach checks events pulse"),
    ("Find a cause", "route history report export probe doctor"),
    ("Operate", "silence mark forget alert check"),
    ("Files and help", "config tls token assets completion man"),
];

pub(super) fn grouped(command: Command) -> Command {
    let group = |of: &Command| {
        let is_in = |(_, names): &(&str, &str)| names.split(' ').any(|name| name == of.get_name());
        GROUPS.iter().position(is_in).unwrap_or(GROUPS.len() - 1)
    };
    let mut text = format!("{{about}}\n\n{EXAMPLE}\n\n{{usage-heading}} {{usage}}\n\nCommands:\n");
    for (index, (title, _)) in GROUPS.iter().enumerate() {
        text += &format!(" {title}\n");
        for of in command.get_subcommands().filter(|of| group(of) == index) {
            let about = of.get_about().map(ToString::to_string).unwrap_or_default();
            // The help of the command has the rest.
            let is_end = |(at, sign): &(usize, &str)| *sign != "," || *at >= SHORT_MIN;
            let end = about.match_indices([':', '.', ',']).find(is_end);
            let short = &about[..end.map_or(about.len(), |(at, _)| at)];
            text += &format!("  {:<12}{short}\n", of.get_name());
        }
    }
    text += "\ncanary-bot COMMAND --help describes a command. A bot has these settings:\n\n";
    // The commands stay in the parser, and only the list of clap leaves them out.
    command
        .help_template(text + "{all-args}{after-help}")
        .mut_subcommands(|of| of.hide(true))
        .override_usage("canary-bot [OPTIONS]\n       canary-bot <COMMAND>")
}
