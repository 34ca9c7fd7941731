//! `tintype testnet status`: shows the nodes in a table, once or live.

use super::up::show_explorer;
use crate::{
    failure::Result,
    nodes::{context::Context, status::Poller, view},
};
use clap::Args;

#[derive(Clone, Copy, Debug, Args)]
pub struct StatusArgs {
    /// Keep updating until Ctrl-C
    #[arg(long)]
    pub watch: bool,
}

pub fn run(context: &Context, args: &StatusArgs) -> Result {
    let testnet = context.testnet()?;
    let mut poller = Poller::new(&testnet)?;
    if args.watch {
        return view::watch_until_closed(context.out, &mut poller);
    }
    let status = poller.patient().poll()?;
    context
        .out
        .result(&status, || view::render_for(context.out, &status));
    show_explorer(context, &testnet, false)
}
