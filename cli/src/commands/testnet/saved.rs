//! `tintype testnet save|load|saved`: saves copies of the whole testnet, and returns to them.

use crate::{
    failure::{Failure, Result},
    governance::changes::validator_sets,
    nodes::{ask_all, context::Context, running_client},
    output::{
        interrupt::{self, Postponed, UnfinishedWork},
        table::{short, table},
    },
    setup::first_block::start_in_background,
    testnet::{
        LocalNode, Testnet,
        create::now,
        launch,
        process::{check_ended, signal, stop_all, wait_for_killed},
        readiness::{is_ready, wait_until_ready},
        saved::{self, Participants, SavedTestnet},
    },
};
use clap::Args;
use client::{Client, api, paths};
use ledger::{keys::PublicKey, units::Height, validators::ValidatorSet};
use rustix::process::Signal;
use serde_json::{Value, json};
use std::{fs::File, io::Write, time::Duration};

/// A loaded copy may execute this many blocks before its nodes can answer.
const BLOCKS_EXECUTED_MAX: u64 = 20;
const STATUS_TIMEOUT: Duration = Duration::from_millis(1500);
/// How long a node may take for the snapshot of a large state.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone, Debug, Args)]
pub struct SavedArgs {
    /// Name of the saved copy
    pub name: String,
}

pub(super) fn save(context: &Context, args: &SavedArgs) -> Result {
    print(context, "saved", &save_as(context, &args.name)?);
    Ok(())
}

pub(super) fn save_as(context: &Context, name: &str) -> Result<SavedTestnet> {
    let testnet = context.testnet()?;
    launch::check_versions(&testnet.nodes()?)?;
    saved::check_name(&testnet, name)?;
    let was_running = ensure_running(context, &testnet)?;
    let participants = participants(context, &testnet).inspect_err(|_| {
        if !was_running {
            stop_all(&testnet.nodes().unwrap_or_default(), &|| false);
        }
    })?;
    take_snapshots(&testnet)?;
    let stopped = StoppedNodes::stop(&testnet)?;
    let running = Vec::from_iter(stopped.ready.iter().map(|member| member.name.clone()));
    let saved = saved::save(&testnet, &stopped.members, running, participants, name);
    match saved {
        Ok(_) => report_if_interrupted(name, "was saved"),
        Err(_) => saved::discard_incomplete(&testnet),
    }
    // Nothing has changed, so the nodes go on in any case.
    let started = match was_running {
        true => stopped.start(context, &testnet),
        false => Ok(()),
    };
    let saved = saved?;
    started.map_err(|failure| failure.with_details(&json!({"saved": saved})))?;
    Ok(saved)
}

/// Fails if a validator is outside the testnet.
fn participants(context: &Context, testnet: &Testnet) -> Result<Participants> {
    let sets = validator_sets(&context.client()?)?;
    refuse_foreign_validators(testnet, &sets.next)?;
    Ok(Participants {
        validators: sets.after_next,
        members: super::add::private_members(&running_clients(testnet)),
    })
}

pub(super) fn load(context: &Context, args: &SavedArgs) -> Result {
    let testnet = context.testnet()?;
    load_into(context, &testnet, args).inspect_err(|_| saved::discard_incomplete(&testnet))
}

/// Asks nothing of the present chain, which may be unable to start.
fn load_into(context: &Context, testnet: &Testnet, args: &SavedArgs) -> Result {
    let members = testnet.nodes()?;
    launch::check_versions(&members)?;
    let saved = saved::prepare(testnet, &args.name)?;
    let dirs = Vec::from_iter(members.iter().map(|member| member.dir.clone()));
    let validators = saved::next_validators(&testnet.genesis()?, &dirs);
    if let Some(validators) = &validators {
        refuse_foreign_validators(testnet, validators)?;
    }
    // Each of the following questions would wait for a paused node. One that has stopped is no error.
    for member in &members {
        let _ = signal(member, Signal::CONT);
    }
    let has_outside_peers = has_outside_peers(testnet)?;
    let before = super::add::private_members(&running_clients(testnet));
    let admitted = |key| before.as_ref().is_none_or(|all| all.contains(&key));
    let mut stopped = StoppedNodes::stop(testnet)?;
    let was_running = !stopped.running.is_empty();
    let locks = saved::lock_nodes(&members)
        .and_then(|locks| saved::mark_load(saved.chain_id, &members, now()).map(|()| locks));
    let locks = match locks {
        Ok(locks) => locks,
        Err(failure) => {
            // No data has changed, so the nodes go on.
            if was_running {
                stopped.start(context, testnet)?;
            }
            return Err(failure);
        }
    };
    saved::replace(testnet, &members, &saved.name).map_err(|failure| {
        let name = &saved.name;
        failure.help(format!(
            "remove the cause, and run `tintype testnet load {name}` again"
        ))
    })?;
    drop(locks);
    report_if_interrupted(&args.name, "was loaded");
    saved::forget_abandoned_checkpoints(context.out, &stopped.members)?;
    note_in_logs(&stopped.members, &saved);
    stopped.add_running(&saved.running);
    // A stopped testnet starts all nodes. Those that did not follow the saved chain may be unable to.
    let folder = testnet.dir().join(saved::SAVED).join(&saved.name);
    let was_left_out = |member: &LocalNode| {
        !saved.running.is_empty()
            && !saved.running.contains(&member.name)
            && folder.join(&member.name).exists()
    };
    if !was_running {
        stopped.running.clone_from(&members);
        stopped.ready.clone_from(&members);
        stopped.ready.retain(|member| !was_left_out(member));
    }
    // A node that was added after the save is neither a member nor a validator in the saved state.
    let key_of = |member: &LocalNode| member.dir.key().ok().map(|key| key.public_key());
    let was_validator = |key: PublicKey| {
        validators
            .iter()
            .any(|set| set.get(&key.address()).is_some())
    };
    let mut had_access = members.clone();
    had_access
        .retain(|member| key_of(member).is_some_and(|key| admitted(key) || was_validator(key)));
    had_access.retain(|member| was_running || !was_left_out(member));
    let may_need_admission = |member: &mut LocalNode| {
        // If the copy names no running nodes, any validator may have been in it.
        let was_saved = saved.running.is_empty() || saved.running.contains(&member.name);
        had_access.iter().any(|other| other.name == member.name)
            && !(was_saved && key_of(member).is_some_and(was_validator))
    };
    let late = Vec::from_iter(stopped.ready.extract_if(.., may_need_admission));
    stopped.start(context, testnet)?;
    let done = admit_again(context, testnet, &had_access);
    let late = Vec::from_iter(late.iter().filter_map(running_client));
    if let Err(why) = done.and_then(|()| wait_until_ready(&late)) {
        let advice = context.advice("see `tintype status`");
        context.out.note(&format!("{why}; {advice}"));
    }
    print(context, "back at", &saved);
    if has_outside_peers {
        context.out.note(
            "nodes outside the testnet keep the abandoned blocks and cannot follow it any more: \
             replace them with new nodes",
        );
    }
    Ok(())
}

/// Makes these nodes members of a private network, unless they are members or validators.
fn admit_again(context: &Context, testnet: &Testnet, nodes: &[LocalNode]) -> Result {
    if super::add::private_members(&running_clients(testnet)).is_none() {
        return Ok(());
    }
    let validators = validator_sets(&context.client()?)?.after_next;
    for node in nodes {
        let address = node.dir.key()?.public_key().address();
        if validators.get(&address).is_none() {
            super::add::admit(context, node, &running_clients(testnet))?;
        }
    }
    Ok(())
}

fn running_clients(testnet: &Testnet) -> Vec<Client> {
    let nodes = testnet.nodes().unwrap_or_default();
    nodes.iter().filter_map(running_client).collect()
}

/// Only a running node knows the present validators. Returns whether one ran already.
fn ensure_running(context: &Context, testnet: &Testnet) -> Result<bool> {
    let nodes = testnet.nodes()?;
    let was_running = nodes.iter().any(|m| running_client(m).is_some());
    if !was_running {
        start_in_background(context, testnet)?;
    }
    Ok(was_running)
}

/// Whether a running node has a peer that is no node of the testnet.
fn has_outside_peers(testnet: &Testnet) -> Result<bool> {
    let keys = testnet.nodes()?.into_iter().flat_map(|node| node.dir.key());
    let own = Vec::from_iter(keys.map(|key| key.public_key()));
    let has_other = |client: &Client| {
        let answer = client.get_within::<api::Peers>(api::paths::PEERS, STATUS_TIMEOUT);
        answer.is_ok_and(|all| all.peers.iter().any(|peer| !own.contains(&peer.public_key)))
    };
    Ok(ask_all(&running_clients(testnet), has_other).contains(&true))
}

pub(super) fn list(context: &Context) -> Result {
    let all = saved::list(&context.testnet()?)?;
    context.out.result(&json!({"saved": all}), || {
        let row = |s: &SavedTestnet| vec![s.name.clone(), s.height.to_string(), short(&s.root)];
        let rows: Vec<Vec<String>> = all.iter().map(row).collect();
        table(&["NAME", "HEIGHT", "STATE-ROOT"], &rows)
    });
    Ok(())
}

/// Makes nodes take a snapshot if their newest one is old. A loaded copy starts from it, instead of executing the blocks since then.
fn take_snapshots(testnet: &Testnet) -> Result {
    let take = |client: &Client| {
        let status = client.status(STATUS_TIMEOUT)?;
        let last = status.snapshot.map_or(Height::GENESIS, |s| s.height);
        match status.height.0.saturating_sub(last.0) {
            0..BLOCKS_EXECUTED_MAX => Ok(Value::Null),
            // A snapshot needs a new block, so this node would only make the command wait.
            _ if !status.ready => Ok(Value::Null),
            _ => client.post(paths::SNAPSHOTS, &json!({}), SNAPSHOT_TIMEOUT),
        }
    };
    let nodes = testnet.nodes()?;
    let running: Vec<Client> = nodes.iter().filter_map(running_client).collect();
    // If a node refuses, its copy only takes longer to load.
    ask_all(&running, |client| take(client).ok());
    Ok(())
}

/// Logs do not go back. This line tells their readers why heights repeat.
fn note_in_logs(nodes: &[LocalNode], saved: &SavedTestnet) {
    let (name, height) = (&saved.name, saved.height);
    let line = format!("testnet load: the chain went back to {name:?}, at height {height}\n");
    for node in nodes {
        let log = File::options().append(true).open(node.dir.log_file());
        // The nodes must start again in any case.
        let _ = log.and_then(|mut log| log.write_all(line.as_bytes()));
    }
}

/// If Ctrl-C ends the command from now on, it says what has been done.
fn report_if_interrupted(name: &str, what: &str) {
    let done = UnfinishedWork {
        message: format!("{name:?} {what}"),
        ..UnfinishedWork::default()
    };
    interrupt::set_unfinished("copy", done);
}

fn print(context: &Context, verb: &str, saved: &SavedTestnet) {
    context.out.result(saved, || {
        let SavedTestnet {
            name, height, root, ..
        } = saved;
        if *height == Height::GENESIS {
            return format!("{verb} {name}: the genesis\n");
        }
        format!("{verb} {name}: height {height}, state root {root:.12}\n")
    });
}

/// The nodes of a testnet while their data is copied or replaced.
struct StoppedNodes {
    members: Vec<LocalNode>,
    /// Those that ran before.
    running: Vec<LocalNode>,
    /// Those that followed the chain before.
    ready: Vec<LocalNode>,
    /// Ctrl-C must not leave the nodes stopped.
    postponed: Postponed,
}

impl StoppedNodes {
    fn stop(testnet: &Testnet) -> Result<Self> {
        let members = testnet.nodes()?;
        let is_running = |node: &&LocalNode| node.dir.process().is_some();
        let running: Vec<LocalNode> = members.iter().filter(is_running).cloned().collect();
        let followed_chain = |node: &&LocalNode| running_client(node).is_some_and(|c| is_ready(&c));
        let ready: Vec<LocalNode> = running.iter().filter(followed_chain).cloned().collect();
        let postponed = interrupt::postpone();
        stop_all(&running, &|| false);
        wait_for_killed(&members);
        check_ended(&members)?;
        Ok(Self {
            members,
            running,
            ready,
            postponed,
        })
    }

    /// Also starts these nodes, which ran when the copy was saved.
    fn add_running(&mut self, names: &[String]) {
        let added = self.members.iter().filter(|m| names.contains(&m.name));
        for member in added {
            for list in [&mut self.running, &mut self.ready] {
                if list.iter().all(|other| other.name != member.name) {
                    list.push(member.clone());
                }
            }
        }
    }

    /// Starts the nodes again that ran before, and waits until they can answer.
    fn start(self, context: &Context, testnet: &Testnet) -> Result {
        launch::start_again(context.out, testnet, &self.running)?;
        drop(self.postponed);
        let ready: Vec<Client> = self.ready.iter().filter_map(running_client).collect();
        // The copy is saved or loaded, and the nodes run. Without a quorum they cannot do more.
        if let Err(late) = wait_until_ready(&ready) {
            let advice = context.advice("it may lack a quorum; see `tintype status`");
            context.out.note(&format!("{late} yet: {advice}"));
        }
        Ok(())
    }
}

/// Refuses if a validator is not in this testnet: it would not go back, and the others would sign other blocks than before.
fn refuse_foreign_validators(testnet: &Testnet, validators: &ValidatorSet) -> Result {
    let own = saved::own_keys(&testnet.nodes()?);
    match validators.iter().find(|v| !own.contains(&v.public_key)) {
        None => Ok(()),
        Some(other) => {
            let message = format!(
                "validator {} is not part of this testnet",
                other.address.to_bech32()
            );
            Err(Failure::failed("foreign_validator", message)
                .help("only a testnet that contains all validators can load a saved state"))
        }
    }
}
