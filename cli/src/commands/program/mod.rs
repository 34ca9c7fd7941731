//! `tintype program`: creates, builds, deploys and calls WebAssembly programs.

mod build;
mod project;
mod read;

use crate::{
    failure::{Failure, Result},
    names::{amounts::TypedAmount, typed::TypedIdentities},
    nodes::{
        context::Context,
        reading::{ReadArgs, Reading},
    },
    sending::{
        args::SendArgs,
        module_file::read_code,
        submit::{self, Submission, give_program, named_signer, submit_one},
    },
};
use clap::Subcommand;
use ledger::{
    program::Action, test_engine, text::secrets::concealed, transaction::TransactionError,
    units::Amount,
};
use serde::de::IgnoredAny;
use std::{io, path::PathBuf};

#[derive(Debug, Subcommand)]
pub enum ProgramCommand {
    /// Create a Rust project with a counter and its tests
    New {
        /// Folder to create; its name becomes that of the package
        #[arg(id = "project", value_name = "FOLDER")]
        folder: PathBuf,
    },
    /// Compile a project to FOLDER/NAME.wasm, and check that a chain would accept it
    Build {
        /// Folder of the project
        #[arg(id = "project", value_name = "FOLDER", default_value = ".")]
        folder: PathBuf,
    },
    /// Run the chain of a project's test. Only the SDK calls this
    #[command(hide = true)]
    Engine {
        /// Folder of the SDK
        sdk: PathBuf,
    },
    /// Deploy a program, or update one that you own. An update keeps its records and balance
    Deploy {
        /// Name of the program, and of its space
        name: String,
        /// The WebAssembly module, or `-` for standard input
        file: PathBuf,
        #[command(flatten)]
        send: SendArgs,
    },
    /// Call a method in a transaction, and show its result and events
    Call {
        /// Name of the program
        name: String,
        /// Name of the method
        method: String,
        /// Its arguments
        #[arg(value_name = "JSON", allow_negative_numbers = true)]
        arguments: Option<String>,
        /// Pay this amount to the program with the call: 1250, or 12.50EUR on a chain with that unit
        #[arg(
            long,
            value_name = "N",
            default_value = "0",
            allow_negative_numbers = true
        )]
        amount: TypedAmount,
        #[command(flatten)]
        send: SendArgs,
    },
    /// Call a read-only method without a transaction. The result is not verified
    Query {
        /// Name of the program
        name: String,
        /// Name of the method
        method: String,
        /// Its arguments
        #[arg(value_name = "JSON", allow_negative_numbers = true)]
        arguments: Option<String>,
        /// Account to call the method as: a name or an address
        #[arg(long, value_name = "NAME")]
        from: Option<String>,
        /// Answer only from this height or a later one, such as that of your last transaction
        #[arg(long, value_name = "H")]
        min_height: Option<u64>,
        #[command(flatten)]
        reading: ReadArgs,
    },
    /// List all programs with their owners and the hashes of their code
    List(ReadArgs),
    /// Show a program's owner, address, balance, methods and the hash of its code
    Show {
        /// Name of the program
        name: String,
        #[command(flatten)]
        reading: ReadArgs,
    },
    /// Give a program, and the right to replace its code, to another account
    Owner {
        /// Name of the program
        name: String,
        /// Name or address of the new owner
        account: String,
        #[command(flatten)]
        send: SendArgs,
    },
    /// Permanently give up the right to replace a program's code
    Renounce {
        /// Name of the program
        name: String,
        #[command(flatten)]
        send: SendArgs,
    },
}

impl ProgramCommand {
    pub const fn works_on_files(&self) -> bool {
        matches!(
            self,
            Self::New { .. } | Self::Build { .. } | Self::Engine { .. }
        )
    }
}

pub fn run(context: &Context, command: &ProgramCommand) -> Result {
    let submit = |name: &str, action: Action<'_>, send: &SendArgs| {
        check(name, action)?;
        submit_one(context, send, action.operation(name))
    };
    match command {
        ProgramCommand::New { folder } => project::create(context, folder),
        ProgramCommand::Build { folder } => build::run(context, folder),
        ProgramCommand::Engine { sdk } => {
            project::check_sdk(sdk)?;
            test_engine::serve(io::stdin().lock(), io::stdout())
                .map_err(|error| Failure::io("cannot test with", sdk, &error))
        }
        ProgramCommand::Deploy { name, file, send } => {
            let (code, _) = read_code(file)?;
            submit(name, Action::Deploy { code: &code }, send)
        }
        ProgramCommand::Call {
            name,
            method,
            arguments,
            amount,
            send,
        } => {
            let names = send.names(context);
            let mut typed = TypedIdentities::new(&names);
            let action = call(method, arguments.as_deref(), typed.amount(amount)?)?;
            check(name, action)?;
            let submission = Submission::new(context, send, false, &typed);
            submit::submit(
                &submission,
                &named_signer(send, &names)?,
                vec![action.operation(name)],
            )
        }
        ProgramCommand::Query {
            name,
            method,
            arguments,
            from,
            min_height,
            reading,
        } => {
            check(name, call(method, arguments.as_deref(), Amount(0))?)?;
            let arguments = arguments.as_deref().unwrap_or_default();
            read::query(
                (context, &Reading::new(context, *reading, None)?),
                (name, method),
                arguments,
                from.as_deref(),
                *min_height,
            )
        }
        ProgramCommand::List(reading) => Reading::new(context, *reading, None)?
            .run(None, &|client, checker| {
                read::list(context, client, checker)
            }),
        ProgramCommand::Show { name, reading } => {
            check(name, Action::Renounce)?;
            Reading::new(context, *reading, None)?.run(None, &|client, checker| {
                read::show(context, client, checker, name)
            })
        }
        ProgramCommand::Owner {
            name,
            account,
            send,
        } => {
            check(name, Action::Renounce)?;
            give_program(context, send, name, account)
        }
        ProgramCommand::Renounce { name, send } => {
            let question = format!("Nobody can ever fix or replace {name} afterwards. Continue?");
            if !send.yes && !send.dry_run && !context.out.confirm(&question) {
                return Err(Failure::failed("cancelled", "nothing was sent"));
            }
            submit(name, Action::Renounce, send)
        }
    }
}

/// The arguments are sent as they were typed.
fn call<'a>(method: &'a str, arguments: Option<&'a str>, amount: Amount) -> Result<Action<'a>> {
    if let Some(Err(why)) = arguments.map(serde_json::from_str::<IgnoredAny>) {
        let message = format!(
            "the arguments are not JSON: {}",
            concealed(&why.to_string())
        );
        return Err(Failure::usage(message)
            .help(r#"quote them for the shell, as in '{"by": 2}' or '"text"'"#));
    }
    Ok(Action::Call {
        method,
        amount,
        arguments: arguments.unwrap_or_default().as_bytes(),
    })
}

fn check(name: &str, action: Action<'_>) -> Result {
    action.check(name, 0).map_err(|why| match why {
        TransactionError::Malformed(rule) => Failure::usage(rule),
        too_long => Failure::usage(too_long.to_string()),
    })
}
