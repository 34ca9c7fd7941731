//! Lists the commands by task in `tintype --help` and `-h`. Clap has only one heading for them.

use crate::output::table::wrap;
use clap::Command;

const HEAD: &str = "{about-with-newline}\n{before-help}{usage-heading} {usage}\n";

const GROUPS: [(&str, &str); 7] = [
    ("run and use a ledger", "testnet tx query keys"),
    ("take and inspect snapshots", "snapshot picture"),
    ("check a network", "verify status diff doctor"),
    ("back up and recover", "backup restore migrate"),
    (
        "set up nodes",
        "init genesis invite join node signer token remote",
    ),
    ("build and measure apps", "events program mirror demo bench"),
    ("set up your shell", "completions man"),
];

/// Names only the commands, so that the help fits a terminal of 80 by 24.
pub(super) fn with_summary(cli: Command) -> Command {
    let styles = cli.get_styles();
    let (header, literal) = (styles.get_header(), styles.get_literal());
    let width = GROUPS.iter().map(|(task, _)| task.len()).max().unwrap_or(0);
    let mut template = format!("{HEAD}\n{header}Commands to:{header:#}\n");
    for (task, names) in GROUPS {
        template += &format!("  {task:width$}  {literal}{names}{literal:#}\n");
    }
    template += "\nFor details and options, run `tintype --help` or `tintype help COMMAND`.";
    cli.help_template(template)
}

/// Describes each command. Clap does not wrap a template, so this does it within `columns`.
pub(super) fn with_grouped_commands(cli: Command, columns: Option<usize>) -> Command {
    let (header, literal) = (
        cli.get_styles().get_header(),
        cli.get_styles().get_literal(),
    );
    let lengths = cli
        .get_subcommands()
        .map(|command| command.get_name().len());
    let width = lengths.max().unwrap_or_default();
    let indent = " ".repeat(width + 4);
    let room = columns.map_or(usize::MAX, |columns| columns.saturating_sub(indent.len()));
    let mut template = String::from(HEAD);
    for (task, names) in GROUPS {
        template += &format!("\n{header}Commands to {task}:{header:#}\n");
        for name in names.split(' ') {
            let about = cli.find_subcommand(name).and_then(Command::get_about);
            let about = about.cloned().unwrap_or_default().to_string();
            let about = wrap(&about, room).join(&format!("\n{indent}"));
            template += &format!("  {literal}{name:width$}{literal:#}  {about}\n");
        }
    }
    template += &format!("\n{header}Options:{header:#}\n{{options}}{{after-help}}");
    cli.help_template(template)
}
