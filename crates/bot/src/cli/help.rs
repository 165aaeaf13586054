//! The layout of the help: the commands in groups, on one screen.

use clap::Command;

use crate::commands::GROUPS;

const USAGE: &str = "canary-bot <COMMAND>\n       canary-bot [SETTINGS]    same as canary-bot run";
const END: &str = "\
canary-bot COMMAND --help   help for a command (run --help lists all settings)
canary-bot --version        print the version
";

/// The description of a command is cut at a comma only after so many characters.
const SHORT_MIN: usize = 25;

pub(super) fn grouped(command: Command) -> Command {
    let mut text = "{about}\n\n{usage-heading} {usage}\n\nCommands:\n".to_owned();
    let mut commands = command.get_subcommands();
    for (title, table) in GROUPS {
        text += &format!(" {title}\n");
        for inner in commands.by_ref().take(table.len()) {
            let (name, about) = (inner.get_name(), inner.get_about());
            let about = about.map(ToString::to_string).unwrap_or_default();
            text += &format!("  {name:<12}{}\n", beginning(&about));
        }
    }
    drop(commands);
    command.help_template(format!("{text}\n{END}")).override_usage(USAGE)
}

/// The first clause of a description. The help of the command has the rest.
fn beginning(about: &str) -> &str {
    let is_end = |(at, sign): &(usize, &str)| *sign != "," || *at >= SHORT_MIN;
    let end = about.match_indices([':', '.', ',']).find(is_end);
    &about[..end.map_or(about.len(), |(at, _)| at)]
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_help_lists_every_command_and_fits_a_screen() {
        let command = crate::commands::program();
        let help = super::grouped(command.clone()).render_long_help().to_string();
        for name in command.get_subcommands().map(clap::Command::get_name) {
            assert!(help.contains(&format!("\n  {name} ")), "no group has {name}");
        }
        assert!(help.lines().count() <= 45 && help.lines().all(|line| line.len() <= 80), "{help}");
    }
}
