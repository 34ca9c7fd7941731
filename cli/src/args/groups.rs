//! Lists the commands by task in `tintype --help`. Clap has only one heading for them.

use clap::Command;

const GROUPS: [(&str, &str); 7] = [
    ("try it on one machine", "testnet demo bench"),
    ("use the ledger", "keys tx query events program mirror"),
    (
        "set up nodes",
        "init genesis invite join node signer token remote",
    ),
    ("check a network", "status verify diff doctor"),
    ("look at snapshots", "snapshot picture"),
    ("back up and recover", "backup restore migrate"),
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
    let mut template = String::from("{about-with-newline}\n{usage-heading} {usage}\n");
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
