//! Lets every whole-number argument of every command take `1_000` and `1,000`.

use clap::{Arg, Command, builder::ValueParser};
use ledger::text::parse_number;
use std::{any::TypeId, error::Error};

pub fn with_grouped_digits(command: Command) -> Command {
    command
        .mut_args(regroup)
        .mut_subcommands(with_grouped_digits)
}

fn regroup(arg: Arg) -> Arg {
    let plain = arg.get_value_parser().clone();
    let parser = match plain.type_id() {
        id if id == TypeId::of::<u64>() => before::<u64>(plain),
        id if id == TypeId::of::<u32>() => before::<u32>(plain),
        id if id == TypeId::of::<u16>() => before::<u16>(plain),
        id if id == TypeId::of::<usize>() => before::<usize>(plain),
        _ => return arg,
    };
    // Otherwise `-5` is reported as an unknown option.
    arg.value_parser(parser).allow_negative_numbers(true)
}

/// Removes the grouping, and leaves the range to `plain`. Only a command can run clap's parsers.
fn before<T: Clone + Send + Sync + 'static>(plain: ValueParser) -> ValueParser {
    ValueParser::new(move |text: &str| {
        let number = parse_number(text).map_err(|why| why.to_string())?;
        let command = Command::new("number").arg(Arg::new("n").value_parser(plain.clone()));
        let parsed = command.try_get_matches_from([String::new(), number.to_string()]);
        let why = match parsed.map(|mut matches| matches.remove_one::<T>("n")) {
            Ok(Some(number)) => return Ok(number),
            Ok(None) => None,
            Err(error) => error.source().map(ToString::to_string),
        };
        Err(why.unwrap_or_else(|| "it is out of range".to_owned()))
    })
}
