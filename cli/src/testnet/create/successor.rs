//! Creates a testnet that continues another network.

use super::{
    create,
    existing::needs_creation,
    plan::Plan,
    staging::{make_dir, move_into_place, remove_staging},
};
use crate::{
    failure::{Failure, Result},
    output::observer::NOTES,
    testnet::{Testnet, copy::share},
};
use ledger::{
    keys::{PublicKey, SecretKey},
    state::access::LaterAccess,
};
use node::config::NodeDir;
use recovery::{files::workspace::Workspace, restore::replay::Recovery};
use std::fs;

/// How to create a testnet that continues another network.
#[derive(Debug)]
pub struct SuccessorPlan {
    pub recovery: Recovery,
    /// The keys of the first validators. The others get new ones.
    pub validator_keys: Vec<SecretKey>,
    /// Whether the testnet's own accounts are created, and get their usual balance in addition.
    pub funds_accounts: bool,
    /// Whether the key [`IMPERSONATOR`](super::IMPERSONATOR) may act as any account.
    pub allows_impersonation: bool,
}

impl SuccessorPlan {
    /// Makes followers members, if the chain is private. An approval would come too late for a
    /// sentry: its validator cannot vote without it.
    pub(super) fn admit(&mut self, followers: &[PublicKey]) -> Result {
        let state = &mut self.recovery.state;
        if state.members().private && !followers.is_empty() {
            let before = LaterAccess::after(state.clone());
            let access = followers
                .iter()
                .try_fold(before, |access, key| access.with_member(*key));
            let full = || {
                Failure::usage("this private chain has no room for so many members")
                    .help("choose fewer followers, or leave out --sentries")
            };
            *state = access.ok_or_else(full)?.kept();
        }
        Ok(())
    }
}

/// Where the first data is written before the nodes get it.
pub const WORKSPACE: &str = ".first";

/// Creates a testnet in an empty folder, and returns the plan that `load` has made. The caller
/// holds the lock from [`lock_for_creation`](super::lock_for_creation).
///
/// # Errors
/// If the folder has a testnet or something else, or cannot be written.
pub fn create_successor(
    testnet: &Testnet,
    plan: &Plan,
    load: impl FnOnce(&mut Workspace) -> Result<SuccessorPlan>,
) -> Result<SuccessorPlan> {
    if testnet.genesis_file().exists() {
        let message = format!("there is a testnet in {}", testnet.dir().display());
        return Err(Failure::failed("exists", message)
            .help("choose a new folder with --dir or TINTYPE_DIR"));
    }
    needs_creation(testnet, plan)?;
    make_dir(testnet.dir())?;
    let staging = testnet.staging();
    remove_staging(&staging)?;
    let load_and_create = || {
        let mut workspace = Workspace::create(&staging.dir().join(WORKSPACE), NOTES)?;
        let mut successor = load(&mut workspace)?;
        create(
            testnet,
            &staging,
            (plan, &[]),
            Some((&mut successor, workspace)),
        )?;
        move_into_place(testnet, &staging)?;
        Ok(successor)
    };
    let created = load_and_create();
    remove_staging(&staging)?;
    if created.is_err() {
        // Succeeds only if the folder is empty.
        let _ = fs::remove_dir(testnet.dir());
    }
    created
}

/// Gives a node the first state and the past of a restored chain.
pub fn install(first: &NodeDir, node: &NodeDir) -> Result {
    [NodeDir::snapshots, NodeDir::past, NodeDir::first_state]
        .iter()
        .try_for_each(|path| {
            share(&path(first), &path(node))
                .map_err(|e| Failure::io("cannot copy", &path(first), &e))
        })
}
