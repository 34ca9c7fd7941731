//! Lists the commands by task in `tintype --help`. Clap has only one heading for them.

use clap::Command;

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

pub(super) fn with_grouped_commands(cli: Command) -> Command {
    let (header, literal) = (
        cli.get_styles().get_header(),
        cli.get_styles().get_literal(),
    );
    let lengths = cli
        .get_subcommands()
        .map(|command| command.get_name().len());
    let width = lengths.max().unwrap_or_default();
    let mut template = String::from("{about-with-newline}\n{before-help}{usage-heading} {usage}\n");
    for (task, names) in GROUPS {
        template += &format!("\n{header}Commands to {task}:{header:#}\n");
        for name in names.split(' ') {
            let about = cli.find_subcommand(name).and_then(Command::get_about);
            let about = about.cloned().unwrap_or_default();
            template += &format!("  {literal}{name:width$}{literal:#}  {about}\n");
        }
    }
    template += &format!("\n{header}Options:{header:#}\n{{options}}{{after-help}}");
    cli.help_template(template)
}
