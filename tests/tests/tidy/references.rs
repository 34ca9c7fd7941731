//! Holds the references of commands and of the configuration against the code.
//! `TINTYPE_WRITE_DOCS=1` (`just references`) writes that of the commands again.

use crate::files::root;
use clap::{Arg, Command, CommandFactory};
use ledger::genesis::Parameters;
use node::config::Config;
use serde_json::Value;
use std::{collections::BTreeMap, fs, path::Path};

const COMMANDS_HEAD: &str = "\
# Commands

<!-- `just references` writes this page from the help texts. Do not edit it. -->

`tintype help COMMAND` shows the same, with examples. See also [what all commands share](cli.md),
and [the exit codes and error codes](errors.md).

";

/// Escapes what Markdown would take for HTML or emphasis, outside code spans.
fn markdown(text: &str) -> String {
    // The first paragraph of a help text has no full stop.
    let text = text.replace(".\n\n", "\n\n").replace("\n\n", ". ");
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let parts = text.split('`').enumerate().map(|(index, part)| {
        if index % 2 == 1 {
            return part.to_owned();
        }
        part.replace('<', "\\<").replace('*', "\\*")
    });
    parts.collect::<Vec<_>>().join("`")
}

fn describe_argument(argument: &Arg) -> String {
    let help = argument.get_long_help().or(argument.get_help());
    let mut text = help.map(ToString::to_string).unwrap_or_default();
    if argument.get_action().takes_values() {
        let values = argument.get_possible_values();
        let values: Vec<&str> = values.iter().map(|value| value.get_name()).collect();
        if !values.is_empty() {
            text += &format!(" [one of: {}]", values.join(", "));
        }
        for default in argument.get_default_values() {
            text += &format!(" [default: {}]", default.display());
        }
    }
    if let Some(variable) = argument.get_env() {
        text += &format!(" [env: {}]", variable.display());
    }
    let short = argument.get_short().map(|short| format!("`-{short}`, "));
    let short = short.unwrap_or_default();
    format!("- {short}`{argument}`: {}\n", markdown(&text))
}

/// Describes a command and those below it. An option that it inherits stands only at its parent, and
/// one that an earlier command has described is only named. `described` has that command for each text.
fn describe(
    page: &mut String,
    command: &Command,
    parent: Option<&Command>,
    described: &mut BTreeMap<String, String>,
) {
    let name = command.get_bin_name().unwrap_or(command.get_name());
    let level = if name.split(' ').count() > 2 { 3 } else { 2 };
    let about = command.get_long_about().or(command.get_about());
    let about = markdown(&about.map(ToString::to_string).unwrap_or_default());
    let about = about.trim_end_matches('.');
    *page += &format!("{} {name}\n\n{about}.\n\n", "#".repeat(level));
    let is_inherited = |argument: &Arg| {
        let mut above = parent.into_iter().flat_map(Command::get_arguments);
        above.any(|a| a.is_global_set() && a == argument && a.get_help() == argument.get_help())
    };
    let mut arguments: Vec<&Arg> = command
        .get_arguments()
        .filter(|a| !a.is_hide_set() && !is_inherited(a))
        .filter(|a| !matches!(a.get_long(), Some("help" | "version")))
        .collect();
    arguments.sort_by_key(|argument| !argument.is_positional());
    let mut repeated: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for argument in &arguments {
        let text = describe_argument(argument);
        let first = described.entry(text.clone()).or_insert(name.to_owned());
        if argument.is_positional() || first == name {
            *page += &text;
        } else {
            let options = repeated.entry(first.clone()).or_default();
            options.push(format!("`{argument}`"));
        }
    }
    for (first, options) in repeated {
        let (options, anchor) = (options.join(", "), first.replace(' ', "-"));
        *page += &format!("- {options}: see [`{first}`](#{anchor})\n");
    }
    if !arguments.is_empty() {
        page.push('\n');
    }
    if arguments.iter().any(|a| a.is_global_set()) && command.has_subcommands() {
        *page += &format!("The commands below `{name}` take these options, too.\n\n");
    }
    for below in command.get_subcommands().filter(|c| !c.is_hide_set()) {
        describe(page, below, Some(command), described);
    }
}

#[test]
fn the_reference_of_commands_matches_the_help() {
    let mut program = cli::args::Cli::command().disable_help_subcommand(true);
    program.build();
    let mut page = COMMANDS_HEAD.to_owned();
    let links = program.get_subcommands().map(Command::get_name);
    let links: Vec<String> = links.map(|c| format!("[{c}](#tintype-{c})")).collect();
    page += &format!("{}\n\n", links.join(" · "));
    describe(&mut page, &program, None, &mut BTreeMap::new());
    let page = format!("{}\n", page.trim_end());
    let path = root().join("docs/reference/commands.md");
    if std::env::var_os("TINTYPE_WRITE_DOCS").is_some() {
        fs::write(&path, &page).unwrap();
    }
    assert!(
        fs::read_to_string(path).unwrap() == page,
        "docs/reference/commands.md differs from the help: run `just references`"
    );
}

/// The names in the tables of one section of `docs/reference/configuration.md`, with their defaults. A
/// default that is no code span, such as "none", is null.
fn documented_defaults(heading: &str) -> BTreeMap<String, Value> {
    let page = fs::read_to_string(root().join("docs/reference/configuration.md")).unwrap();
    let section = page.split("\n## ").find(|s| s.starts_with(heading));
    let rows = section.unwrap().lines().filter(|l| l.starts_with("| `"));
    rows.map(|row| {
        let cells: Vec<&str> = row.split('|').map(str::trim).collect();
        let default = cells[2].split('`').nth(1).unwrap_or("null");
        let name = cells[1].trim_matches('`').to_owned();
        (name, serde_json::from_str(default).unwrap())
    })
    .collect()
}

/// Collects the settings of a section. The error about an unknown key lists all known ones, also
/// those that are not written by default.
fn settings(section: &str, defaults: &Value, found: &mut BTreeMap<String, Value>) {
    let text = format!("{section}no_such_key = 1");
    let error = Config::parse(&text, Path::new("")).unwrap_err().to_string();
    let (_, known) = error.split_once("`no_such_key`, expected").unwrap();
    for key in known.split('`').skip(1).step_by(2) {
        if defaults[key].is_object() {
            settings(&format!("{section}{key}."), &defaults[key], found);
        } else {
            found.insert(format!("{section}{key}"), defaults[key].clone());
        }
    }
}

#[test]
fn the_reference_of_the_configuration_has_every_setting_with_its_default() {
    let mut defaults = serde_json::to_value(Config::named("required")).unwrap();
    defaults["name"] = Value::Null;
    // An empty section is not written.
    defaults["state"] = Value::Object(Default::default());
    let mut found = BTreeMap::new();
    settings("", &defaults, &mut found);
    assert_eq!(documented_defaults("Settings of a node"), found);
}

#[test]
fn the_reference_of_the_configuration_has_every_parameter_with_its_default() {
    let defaults = serde_json::to_value(Parameters::default()).unwrap();
    let defaults: BTreeMap<String, Value> = serde_json::from_value(defaults).unwrap();
    assert_eq!(documented_defaults("Parameters of a chain"), defaults);
}
