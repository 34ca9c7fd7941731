//! `tintype completions SHELL` and `tintype man FOLDER`: the command line's definition as a
//! completion script and as man pages.

use crate::{
    failure::{Failure, Result},
    nodes::context::Context,
};
use clap::{Args, Command};
use clap_complete::Shell;
use clap_mangen::Man;
use serde_json::json;
use std::{
    fs,
    path::{Path, PathBuf},
};

#[derive(Clone, Debug, Args)]
pub struct CompletionsArgs {
    /// Shell to print the script for
    #[arg(ignore_case = true)]
    pub shell: Shell,
}

#[derive(Clone, Debug, Args)]
pub struct ManArgs {
    /// Folder for the pages; it is created if needed, and pages of the same names are replaced
    pub folder: PathBuf,
}

pub fn completions(context: &Context, args: &CompletionsArgs, mut program: Command) -> Result {
    let name = program.get_name().to_owned();
    // Into memory first: clap_complete panics if the reader of its output has gone away.
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut program, name, &mut script);
    let script = String::from_utf8_lossy(&script);
    let document = json!({"shell": args.shell.to_string(), "script": script});
    context.out.result(&document, || script.to_string());
    Ok(())
}

pub fn man(context: &Context, args: &ManArgs, program: Command) -> Result {
    let folder = &args.folder;
    let mut program = program.disable_help_subcommand(true);
    program.build();
    let mut pages = Vec::new();
    fs::create_dir_all(folder)
        .and_then(|()| write_pages(&program, folder, &mut pages))
        .map_err(|e| {
            Failure::io("cannot write man pages to", folder, &e)
                .help("choose a folder that you can write to")
        })?;
    let shown = folder.display().to_string();
    let text = || format!("wrote {} man pages to {shown}", pages.len());
    let document = json!({"folder": shown, "pages": pages});
    context.out.result(&document, text);
    Ok(())
}

/// Writes the pages of a command and of all commands below it, and adds their names to `pages`.
fn write_pages(command: &Command, folder: &Path, pages: &mut Vec<String>) -> std::io::Result<()> {
    // The default is the text of `--version`, which is too long for a footer.
    let page = Man::new(command.clone()).source(concat!("tintype ", env!("CARGO_PKG_VERSION")));
    page.generate_to(folder)?;
    pages.push(page.get_filename());
    let mut shown = command.get_subcommands().filter(|c| !c.is_hide_set());
    shown.try_for_each(|command| write_pages(command, folder, pages))
}
