//! Runs a demo: starts its participants, kills and adds nodes meanwhile, and checks its guarantee in every picture.

use super::{
    participant::{Participant, SPACE, put},
    testnet::DemoTestnet,
};
use crate::{
    failure::{Exit, Failure, Result},
    home::Home,
    names::Names,
    nodes::{context::Context, proofs::proof_checker, roots::compare},
    output::{
        Output,
        interrupt::StopSignals,
        table::{counted, fields},
    },
    testnet::{all_stopped, launch::explorer_address},
};
use client::{
    Client, ErrorKind, ProofChecker, SpaceRecords, api, get_picture, get_pictures, get_records,
    paths,
};
use ledger::{
    transaction::Operation,
    units::{Amount, Height},
};
use serde::Serialize;
use std::{
    collections::BTreeMap,
    sync::{
        Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

/// What each participant gets to pay deposits with.
const FUNDS: Amount = Amount(1_000);
/// This account has the money of a new testnet.
const PAYER: &str = "alice";
/// How much longer a demo runs on a slow machine, until there is a picture to check.
const FIRST_PICTURE_TIMEOUT: Duration = Duration::from_secs(60);
const REFRESH_INTERVAL: Duration = Duration::from_millis(200);
const RETRY_INTERVAL: Duration = Duration::from_millis(10);

pub type Records = BTreeMap<String, String>;

/// A program with a guarantee that must hold in every picture.
pub trait Demo: Sync {
    fn name(&self) -> &'static str;

    /// What the program guarantees. It holds in every picture.
    fn guarantee(&self) -> &'static str;

    /// The names of those who take part. Each gets a key, and may write records.
    fn participants(&self) -> Vec<String>;

    /// The records at the beginning.
    fn records(&self) -> Records;

    /// Lets a participant do one thing through a node. This is called again and again, with another node after a failure.
    ///
    /// # Errors
    /// If somebody else was faster, or the node does not answer.
    fn step(&self, participant: &Participant, node: &Client) -> client::Result;

    /// # Errors
    /// Why the guarantee does not hold at this moment.
    fn check(&self, moment: &Moment) -> std::result::Result<(), String>;

    /// Draws the newest records for the terminal.
    fn draw(&self, records: &Records) -> String;

    /// More lines for the summary.
    fn figures(&self, moments: &[Moment]) -> Vec<(&'static str, String)>;
}

/// The whole system at a snapshot height.
#[derive(Clone, Debug, Default)]
pub struct Moment {
    pub height: Height,
    pub records: Records,
    /// Transactions that were accepted and in no block yet.
    waiting: u64,
}

impl Moment {
    #[cfg(test)]
    pub fn of(height: u64, records: Records) -> Self {
        Self {
            height: Height(height),
            records,
            waiting: 0,
        }
    }
}

#[derive(Debug, Serialize)]
struct DemoReport {
    demo: &'static str,
    guarantee: &'static str,
    ok: bool,
    /// The heights at which the guarantee was broken, and how.
    broken: BTreeMap<u64, String>,
    /// The number of pictures that were checked.
    pictures: usize,
    /// The number of pictures that no node could show in time.
    missed: u64,
    /// Transactions in these pictures that were accepted and in no block yet.
    under_way: u64,
    /// What happened to the nodes.
    nodes: Vec<String>,
    figures: Vec<(&'static str, String)>,
}

/// What the threads of a demo share.
struct Stage<'a> {
    demo: &'a dyn Demo,
    testnet: DemoTestnet,
    is_over: AtomicBool,
    seen: Mutex<Seen>,
}

#[derive(Default)]
struct Seen {
    /// The last snapshot height that was read.
    height: Height,
    moments: Vec<Moment>,
    missed: u64,
    events: Vec<String>,
}

/// Runs a demo for some seconds and prints a summary, also after Ctrl-C.
///
/// # Errors
/// Exit code 4 if the guarantee was broken.
pub fn run(context: &Context, demo: &dyn Demo, seconds: u64) -> Result {
    let signals = StopSignals::listen()?;
    context.out.tell("starting four validators");
    let stage = Stage {
        demo,
        testnet: DemoTestnet::start(context.out)?,
        is_over: AtomicBool::new(false),
        seen: Mutex::default(),
    };
    let participants = stage.enroll()?;
    if !context.out.is_json()
        && let Some(address) = explorer_address(&stage.testnet.testnet)?
    {
        let note = format!(
            "running for {seconds} s\nsee the network live: {address}\nsee the demo's data: {address}/space/{SPACE}"
        );
        context.out.note(&note);
    }
    let length = Duration::from_secs(seconds);
    std::thread::scope(|scope| {
        for participant in &participants {
            scope.spawn(|| stage.act(participant));
        }
        scope.spawn(|| stage.watch_pictures());
        scope.spawn(|| stage.disturb(length));
        stage.show(context.out, length, &signals);
        stage.is_over.store(true, Ordering::Relaxed);
    });
    let report = stage.report();
    if let Ok(report) = &report {
        context.out.result(report, || report.text());
    }
    // The signal may have stopped the nodes, too. A missing report is not an error then.
    if signals.is_set() {
        return Err(Failure::silent(Exit::Interrupted));
    }
    match report?.ok {
        true => Ok(()),
        false => Err(Failure::silent(Exit::Disagreement)),
    }
}

impl Stage<'_> {
    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn is_over(&self) -> bool {
        self.is_over.load(Ordering::Relaxed)
    }

    /// Creates the participants' accounts, the space that they write to, and its first records.
    fn enroll(&self) -> Result<Vec<Participant>> {
        let payer = Participant {
            name: PAYER.into(),
            index: 0,
            key: Names::of(&Home::at(self.testnet.testnet.dir())).secret(PAYER)?,
        };
        let names = self.demo.participants().into_iter().enumerate();
        let participants: Vec<Participant> = names
            .map(|(index, name)| Participant {
                name,
                index,
                key: node::config::random_key(),
            })
            .collect();
        let addresses = participants.iter().map(|one| one.key.address());
        let transfer = |to| Operation::Transfer { to, amount: FUNDS };
        let mut operations: Vec<Operation> = addresses.clone().map(transfer).collect();
        operations.push(Operation::CreateSpace {
            space: SPACE.into(),
            writers: addresses.collect(),
        });
        let records = self.demo.records().into_iter();
        operations.extend(records.map(|(key, text)| put(&key, text, None)));
        let node = self.node(0).ok_or_else(all_stopped)?;
        payer.send(&node, &operations)?;
        Ok(participants)
    }

    /// One of the running nodes.
    fn node(&self, turn: usize) -> Option<Client> {
        let mut nodes = self.testnet.nodes();
        let position = turn.checked_rem(nodes.len())?;
        Some(nodes.swap_remove(position))
    }

    /// Lets a participant act until the demo is over.
    fn act(&self, participant: &Participant) {
        let mut turn = participant.index;
        while let Some(node) = self.node(turn)
            && !self.is_over()
        {
            if let Err(error) = self.demo.step(participant, &node) {
                // If the node has refused, somebody else was faster. Otherwise it has a problem.
                if error.kind != ErrorKind::Refused {
                    turn += 1;
                }
                std::thread::sleep(RETRY_INTERVAL);
            }
        }
    }

    /// Kills a node, starts it again, and adds another one.
    fn disturb(&self, length: Duration) {
        let begun = Instant::now();
        let steps: [(u32, &dyn Fn() -> Result<String>); 3] = [
            (20, &|| {
                self.testnet
                    .kill("node1")
                    .map(|()| "node1 was killed".into())
            }),
            (45, &|| {
                let restarted = self.testnet.restart("node1");
                restarted.map(|()| "node1 was started again".into())
            }),
            (60, &|| {
                self.testnet.add().map(|name| format!("{name} joined"))
            }),
        ];
        for (percent, step) in steps {
            while begun.elapsed() < length * percent / 100 {
                if self.is_over() {
                    return;
                }
                std::thread::sleep(RETRY_INTERVAL);
            }
            let event = step().unwrap_or_else(|failure| failure.message);
            self.seen().events.push(event);
        }
    }

    /// Reads the records of every snapshot height, until the demo is over. Then each node is asked once more at most.
    fn watch_pictures(&self) {
        let (mut turn, mut last_attempts) = (0, 0);
        while let Some(node) = self.node(turn)
            && last_attempts < self.testnet.nodes().len()
        {
            last_attempts += usize::from(self.is_over());
            match self.read_pictures(&node) {
                Ok(()) if last_attempts > 0 => return,
                Ok(()) => {}
                Err(_) => turn += 1,
            }
            std::thread::sleep(REFRESH_INTERVAL / 2);
        }
    }

    /// Reads the records of all snapshot heights since the last call.
    fn read_pictures(&self, node: &Client) -> Result {
        let checker = proof_checker(&Home::at(self.testnet.testnet.dir()), node)?;
        let (list, _) = get_pictures(&checker)?;
        let last = self.seen().height;
        for height in list.pictures.heights().filter(|height| *height > last) {
            self.count_waiting(&checker, node);
            let found = self.records_at(&checker, node, height);
            let mut seen = self.seen();
            match found {
                Ok(found) => {
                    seen.moments.push(Moment {
                        height,
                        records: texts(found.records),
                        waiting: 0,
                    });
                }
                // The space did not exist then.
                Err(error) if error.code == "not_found" => {}
                Err(error) if error.kind == ErrorKind::Refused => seen.missed += 1,
                Err(error) => return Err(error.into()),
            }
            seen.height = height;
        }
        Ok(())
    }

    /// The records at a height. If this node does not have the state, the others are asked.
    fn records_at(
        &self,
        checker: &ProofChecker<'_>,
        node: &Client,
        height: Height,
    ) -> client::Result<SpaceRecords> {
        let found = get_records(checker, node, SPACE, Some(height));
        let is_gone =
            |error: &client::Error| error.kind == ErrorKind::Refused && error.code != "not_found";
        if !found.as_ref().is_err_and(is_gone) {
            return found;
        }
        let others = self.testnet.nodes();
        let mut others = others.iter().filter(|other| other.name() != node.name());
        let answer = others.find_map(|other| {
            let checker = proof_checker(&Home::at(self.testnet.testnet.dir()), other).ok()?;
            get_records(&checker, other, SPACE, Some(height)).ok()
        });
        answer.map_or(found, Ok)
    }

    /// Counts what was under way at the newest moment. All validators have reported it when the next snapshot height comes.
    fn count_waiting(&self, checker: &ProofChecker<'_>, node: &Client) {
        let last = self.seen().moments.last().map(|moment| moment.height);
        let picture = last.map(|last| get_picture(checker, node, last));
        if let Some(Ok((picture, _))) = picture
            && let Some(moment) = self.seen().moments.last_mut()
        {
            moment.waiting = picture.waiting.len() as u64;
        }
    }

    /// Shows the demo until its time is over, or the user stops it.
    fn show(&self, out: Output, length: Duration, signals: &StopSignals) {
        let begun = Instant::now();
        let mut lines_drawn = 0;
        let is_over = || match begun.elapsed() {
            elapsed if elapsed < length => false,
            elapsed => elapsed > length + FIRST_PICTURE_TIMEOUT || !self.seen().moments.is_empty(),
        };
        while !is_over() && !signals.is_set() {
            std::thread::sleep(REFRESH_INTERVAL);
            let Some(width) = out.columns() else {
                continue;
            };
            let newest = self.newest_records().unwrap_or_default();
            let seen = self.seen();
            let mut text = self.demo.draw(&newest);
            text += &format!("\n{} pictures\n", seen.moments.len());
            text.extend(seen.events.iter().map(|event| format!("{event}\n")));
            drop(seen);
            let lines = text.lines();
            let lines: Vec<_> = lines
                .map(|l| console::truncate_str(l, width, "…"))
                .collect();
            out.redraw(lines_drawn, &lines.join("\n"));
            lines_drawn = lines.len();
        }
    }

    /// The latest records as a node shows them, without a proof.
    fn newest_records(&self) -> Option<Records> {
        let path = paths::records(SPACE);
        let nodes = self.testnet.nodes();
        let mut nodes = nodes.iter();
        let page: api::Records = nodes.find_map(|node| node.get(&path).ok())?;
        Some(texts(page.records))
    }

    /// Checks all pictures, and the records at the end.
    fn report(&self) -> Result<DemoReport> {
        let roots = compare(&self.testnet.nodes(), None)?;
        let mut seen = self.seen();
        let pictures = seen.moments.len();
        let mut moments = std::mem::take(&mut seen.moments);
        moments.push(Moment {
            height: roots.height,
            records: self.newest_records().unwrap_or_default(),
            waiting: 0,
        });
        let broken = moments.iter().filter_map(|moment| {
            let error = self.demo.check(moment).err()?;
            Some((moment.height.0, error))
        });
        let mut broken: BTreeMap<u64, String> = broken.collect();
        if !roots.agree {
            broken.insert(roots.height.0, "the nodes have different states".into());
        }
        Ok(DemoReport {
            demo: self.demo.name(),
            guarantee: self.demo.guarantee(),
            ok: broken.is_empty() && pictures > 0 && seen.missed == 0,
            broken,
            pictures,
            missed: seen.missed,
            under_way: moments.iter().map(|moment| moment.waiting).sum(),
            nodes: std::mem::take(&mut seen.events),
            figures: self.demo.figures(&moments),
        })
    }
}

fn texts(records: Vec<api::SpaceRecord>) -> Records {
    let text = |record: api::SpaceRecord| (record.key, record.value.unwrap_or_default());
    records.into_iter().map(text).collect()
}

impl DemoReport {
    fn text(&self) -> String {
        let verdict = match self.broken.iter().next() {
            Some((height, why)) => format!("NO: at height {height}, {why}"),
            None if self.ok => format!(
                "yes, in each of {}",
                counted(self.pictures as u64, "picture")
            ),
            None if self.pictures == 0 => "unknown: there was no picture; run it for longer".into(),
            None => format!(
                "unknown: {} pictures could not be checked; run it on a machine that is less busy",
                self.missed
            ),
        };
        let mut lines = vec![
            ("guarantee", self.guarantee.to_owned()),
            ("kept", verdict),
            (
                "under way",
                format!(
                    "{} in these pictures",
                    counted(self.under_way, "transaction")
                ),
            ),
        ];
        if !self.nodes.is_empty() {
            lines.push(("meanwhile", self.nodes.join(", ")));
        }
        lines.extend(self.figures.iter().cloned());
        fields(&lines)
    }
}
