//! `tintype picture list`: how many transactions waited at each snapshot height.

use super::{TrustedBlockArgs, missing_nodes, short_names};
use crate::{
    failure::{Exit, Failure, Result},
    names::Names,
    nodes::context::Context,
    output::table::{grouped, table},
};
use clap::Args;
use client::{
    Client, ErrorKind, ProofChecker, from_nodes_in_order, get_listed_picture, get_pictures,
    open_until, waiting_by_prefix,
};
use ledger::units::Height;
use rayon::iter::{IntoParallelRefIterator, ParallelIterator};
use recovery::fetch::parallel_requests::with_parallel_requests;
use serde::Serialize;
use serde_json::json;
use std::sync::OnceLock;

#[derive(Debug, Args)]
pub struct ListArgs {
    #[command(flatten)]
    pub trust: TrustedBlockArgs,
    /// With --csv: print the list although no node has some of the pictures
    #[arg(long)]
    pub allow_incomplete: bool,
}

/// A picture in the list. The numbers are `None` if no node has the blocks with the reports.
#[derive(Debug, Default, Serialize)]
struct ListedPicture {
    height: Height,
    /// The number of transactions that waited anywhere.
    waiting: Option<u64>,
    /// The nodes that have not reported, without followers that have left.
    missing: Option<Vec<String>>,
    /// The last height whose block may contain the missing reports. `None` if the picture is closed.
    #[serde(skip_serializing_if = "Option::is_none")]
    open_until: Option<Height>,
}

pub(super) fn run(
    context: &Context,
    client: &Client,
    checker: &ProofChecker<'_>,
    allows_incomplete: bool,
) -> Result {
    let (list, verified) = get_pictures(checker)?;
    let mut heights: Vec<Height> = list.pictures.heights().collect();
    heights.reverse();
    let names = Names::of(&context.dir);
    let others = OnceLock::new();
    let read = |height: &Height| {
        let others = std::iter::once_with(|| {
            let others: &Vec<Client> = others.get_or_init(|| context.others(client).collect());
            others.clone()
        });
        let nodes = std::iter::once(client.clone()).chain(others.flatten());
        match from_nodes_in_order(nodes, |node| {
            get_listed_picture(checker, node, &list, *height)
        }) {
            Ok(picture) => Ok(ListedPicture {
                height: *height,
                waiting: Some((picture.waiting.len() + waiting_by_prefix(&picture)?.len()) as u64),
                missing: Some(missing_nodes(&names, &picture)),
                open_until: open_until(&list, &picture),
            }),
            Err(error) if error.kind == ErrorKind::NotVerified => Err(error),
            Err(_) => Ok(ListedPicture {
                height: *height,
                ..ListedPicture::default()
            }),
        }
    };
    let pictures: Vec<ListedPicture> =
        with_parallel_requests(|| heights.par_iter().map(read).collect::<client::Result<_>>())??;
    let is_complete = pictures.iter().all(|picture| picture.waiting.is_some());
    if context.out.csv().is_some() && !is_complete && !allows_incomplete {
        let message = "no node that was asked has some of the pictures";
        return Err(Failure::new(Exit::Disagreement, "incomplete", message).help(
            "ask a --node that has the older blocks; --allow-incomplete leaves their cells empty",
        ));
    }
    let document = json!({"pictures": pictures, "verified": verified, "complete": is_complete});
    context.out.result(&document, || {
        let rows: Vec<Vec<String>> = pictures.iter().map(ListedPicture::row).collect();
        let lacks = match is_complete {
            true => "",
            false => {
                "\nThe list is incomplete: no node that was asked has the pictures with `?`.\n"
            }
        };
        table(&["HEIGHT", "WAITING", "MISSING-NODES"], &rows) + lacks
    });
    Ok(())
}

impl ListedPicture {
    fn row(&self) -> Vec<String> {
        let missing = self.missing.as_ref().map(|nodes| match self.open_until {
            _ if nodes.is_empty() => "-".to_owned(),
            None => short_names(nodes),
            Some(_) => format!("{} (not yet)", short_names(nodes)),
        });
        let unknown = || "?".to_owned();
        vec![
            self.height.to_string(),
            self.waiting.map_or_else(unknown, grouped),
            missing.unwrap_or_else(unknown),
        ]
    }
}
