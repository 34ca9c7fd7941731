//! Sends the open rows of a list, with a few seconds of work in flight.
//!
//! A round reads the markers of the groups for which there is room, and sends one transaction for
//! each. Then it waits for the next block with some of them (`flight`). A group is sent again only
//! after its marker was read again, so no trouble can apply a row twice.

use super::{
    Bulk, GROUP_ROWS, RETRY_PAUSE, RowSet, Summary,
    batch::{Batch, SLOW_LINK_BYTES, row_bytes},
    flight::{Flight, SentBatch, is_lost_race},
    list::{ListRow, ReferenceUse},
    markers::{Markers, get_account},
    references::Collisions,
};
use client::{
    Client, Error, ErrorKind, ProofChecker, Result,
    api::{self, DryRun, TransactionStatusKind},
    get_prices, paths,
};
use ledger::{
    codec,
    genesis::Parameters,
    meaning::Meaning,
    transaction::{Operation, SignedTransaction, Transaction},
    units::{Height, Nonce, Version},
};
use std::time::{Duration, Instant};

/// The most groups in flight. If all their transactions fail, each costs its fee.
const OPEN_GROUPS_MAX: usize = 128;
/// The same if each row is a transaction. A node keeps 4,096 transactions of an account.
const OPEN_REFERENCE_GROUPS_MAX: usize = 15;
/// A round takes no further group once it has this many bytes. A request may have 4 MiB of hex.
const ROUND_BYTES_MAX: u64 = 768 << 10;
/// What a killed run has sent can be committed for so many blocks.
const VALID_BLOCKS: u64 = 1_000;
/// How long a round lets other transactions of the account go first while none of them is
/// committed. Those of another run would make its own fail, which costs their fees.
const YIELD_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a node may be silent.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(8);

/// A group with open rows.
struct OpenGroup {
    number: usize,
    rows: Vec<ListRow>,
    bytes: u64,
}

/// What a round knows of its node.
struct Round {
    node: Client,
    markers: Markers,
    limits: Parameters,
    last_valid: Height,
    batch_bytes: u64,
}

/// How large a transaction should be: several of them are in flight.
fn batch_bytes(flight: &Flight) -> u64 {
    SLOW_LINK_BYTES.max(flight.bytes_max() / 4)
}

impl Bulk<'_> {
    /// Sends all rows that are not done. `progress` gets the number of rows that are done or have
    /// failed. [`Self::counts`] has the result, also after an error.
    ///
    /// # Errors
    /// If no row has been settled for the payer's patience. A row that fails is no error.
    pub fn send(&mut self, summary: &Summary, progress: &dyn Fn(u64)) -> Result {
        let markers = self.retrying(Self::claim)?;
        let is_short = summary.check_balance().is_err();
        let (mut rows, mut next) = (self.list.rows()?, 0..self.groups.len());
        let mut open = Vec::<OpenGroup>::new();
        let mut flight = Flight::new();
        let mut settled = None;
        loop {
            open.retain(|group| self.open_rows(group) != 0);
            let is_careful = is_short || flight.expects_failures;
            let groups_max = if is_careful {
                1
            } else if self.list.references == ReferenceUse::Sent {
                OPEN_REFERENCE_GROUPS_MAX
            } else {
                OPEN_GROUPS_MAX
            };
            // A group has one transaction in flight at a time.
            let share = |group: &OpenGroup| group.bytes.min(batch_bytes(&flight));
            let mut bytes: u64 = open.iter().map(share).sum();
            while open.len() < groups_max
                && bytes < flight.bytes_max()
                && let Some(number) = next.next()
            {
                let rows: Vec<ListRow> = rows
                    .by_ref()
                    .take(GROUP_ROWS)
                    .map(|row| Ok(row?.1))
                    .collect::<Result<_>>()?;
                let group = OpenGroup {
                    number,
                    bytes: rows.iter().map(row_bytes).sum(),
                    rows,
                };
                if self.open_rows(&group) != 0 {
                    bytes += share(&group);
                    open.push(group);
                }
            }
            let count =
                |group: &super::Group| u64::from((group.done | group.failed()).count_ones());
            let now = self.groups.iter().map(count).sum();
            if settled.replace(now) != Some(now) {
                flight.advanced_at = Instant::now();
                progress(now);
            }
            if open.is_empty() {
                return Ok(());
            }
            if flight.advanced_at.elapsed() > self.payer.patience {
                let message = format!(
                    "no row was committed for {} s",
                    self.payer.patience.as_secs()
                );
                return Err(Error::failed("timeout", message));
            }
            let open = &open[..open.len().min(groups_max)];
            if let Err(error) = self.round(&markers, open, &mut flight, is_careful) {
                flight.is_draining = true;
                let deadline = flight.advanced_at + self.payer.patience;
                self.payer.recover_from(error, deadline)?;
            }
        }
    }

    fn open_rows(&self, open: &OpenGroup) -> RowSet {
        self.groups[open.number].open(open.rows.len())
    }

    /// A careful round waits until nothing is pending, and tries its transactions before it sends them.
    fn round(
        &mut self,
        markers: &Markers,
        open: &[OpenGroup],
        flight: &mut Flight,
        is_careful: bool,
    ) -> Result {
        let node = self.payer.node();
        if flight.pending.is_empty() {
            flight.is_draining = false;
            flight.has_failures = false;
        }
        let may_send = flight.pending.is_empty() || !(flight.is_draining || is_careful);
        let unsent = open.iter().filter(|group| !flight.has_group(group.number));
        let unsent: Vec<&OpenGroup> = unsent.collect();
        if may_send && flight.room() > 0 && !unsent.is_empty() {
            let batches = self.sign_batches(&node, markers, &unsent, flight, is_careful)?;
            for (batch, rows) in &batches {
                self.groups[batch.group].sent.push((*rows, batch.id, None));
            }
            let batches = batches.into_iter().map(|(batch, _)| batch).collect();
            self.submit(&node, batches, flight)?;
        }
        self.await_block(&node, flight)
    }

    /// Signs and encodes the next transactions of each group, as far as there is room.
    fn sign_batches(
        &mut self,
        node: &Client,
        markers: &Markers,
        groups: &[&OpenGroup],
        flight: &mut Flight,
        is_careful: bool,
    ) -> Result<Vec<(SentBatch, RowSet)>> {
        let checker = self.payer.checker.asking(node);
        let signer = match flight.pending.is_empty() {
            true => self.await_turn(node, flight)?,
            false => get_account(&checker, &self.payer.key.address())?,
        };
        flight.account_nonce = signer.account.nonce;
        let round = Round {
            markers: markers.clone(),
            limits: get_prices(&checker, node)?.parameters,
            last_valid: signer.state_proof.height.after(VALID_BLOCKS),
            node: node.clone(),
            batch_bytes: batch_bytes(flight),
        };
        let sends_references = self.list.references == ReferenceUse::Sent;
        if sends_references {
            let rows = groups
                .iter()
                .flat_map(|group| (group.number * GROUP_ROWS..).zip(&group.rows));
            self.settle_references(node, &signer.state_proof, rows, &mut Collisions::default())?;
        }
        let mut room = flight.room().min(ROUND_BYTES_MAX);
        let mut batches = Vec::new();
        for group in groups {
            if room == 0 {
                break;
            }
            let version = if sends_references {
                self.look_up_earlier(node, group.number);
                None
            } else {
                Some(self.read_marker(&round, &checker, group.number)?)
            };
            let mut open = self.open_rows(group);
            while let Some((rows, operations)) = self.next_batch(&round, group, open, version)? {
                if is_careful && self.fails(&round, group, rows, &operations)? {
                    flight.note_failure();
                    open &= self.open_rows(group);
                    continue;
                }
                let nonce = Nonce(signer.next_nonce.0 + batches.len() as u64);
                let signed = self.sign(&round, nonce, operations)?;
                let batch = SentBatch {
                    group: group.number,
                    id: signed.id(),
                    nonce,
                    encoded: codec::encode(&signed),
                };
                room = room.saturating_sub(batch.bytes());
                batches.push((batch, rows));
                open &= !rows;
                // A marker's version serves once, and a dry run cannot see what is pending.
                if !sends_references || is_careful || room == 0 {
                    break;
                }
            }
        }
        Ok(batches)
    }

    /// Notes which rows of a group are done, and returns the version of its marker.
    fn read_marker(
        &mut self,
        round: &Round,
        checker: &ProofChecker<'_>,
        number: usize,
    ) -> Result<Version> {
        let node = &round.node;
        let (done, version) = round.markers.read(checker, number)?;
        self.groups[number].done |= done;
        self.look_up_earlier(node, number);
        // This node has not seen a transaction that another one has committed.
        if self.groups[number].done != done {
            return Err(Error::new(
                ErrorKind::Unreachable,
                "behind",
                format!("{} is behind", node.name()),
            ));
        }
        Ok(version)
    }

    /// Gives the pending transactions to a node that lacks them. If it refuses one, a later round
    /// signs the remaining rows again.
    pub(super) fn resubmit(&mut self, node: &Client, flight: &mut Flight) -> Result {
        let mut left = std::mem::take(&mut flight.pending);
        while !left.is_empty() {
            let mut batches = Vec::new();
            let mut bytes = 0;
            while bytes < ROUND_BYTES_MAX
                && let Some(batch) = left.pop_front()
            {
                bytes += batch.bytes();
                batches.push(batch);
            }
            self.submit(node, batches, flight)?;
        }
        Ok(())
    }

    fn submit(&mut self, node: &Client, batches: Vec<SentBatch>, flight: &mut Flight) -> Result {
        if batches.is_empty() {
            return Ok(());
        }
        let encoded: Vec<&[u8]> = batches
            .iter()
            .map(|batch| batch.encoded.as_slice())
            .collect();
        let answers = client::bulk::submit(node, &encoded, REQUEST_TIMEOUT)?;
        flight.sent_at = Some(Instant::now());
        node.url().clone_into(&mut flight.sent_to);
        let mut outcome = Ok(());
        for (batch, answer) in batches.into_iter().zip(answers) {
            if answer.status == TransactionStatusKind::Pending {
                flight.pending.push_back(batch);
            } else {
                let noted = self.note_outcome(node, flight, &batch, &answer);
                outcome = outcome.and(noted);
            }
        }
        outcome
    }

    /// Reads the signer's account, after the transactions that wait now, for as long as they advance.
    fn await_turn(&self, node: &Client, flight: &mut Flight) -> Result<api::Account> {
        let checker = self.payer.checker.asking(node);
        let mut signer = get_account(&checker, &self.payer.key.address())?;
        let first_new = signer.next_nonce;
        let mut deadline = Instant::now() + YIELD_TIMEOUT;
        while signer.next_nonce > signer.account.nonce && Instant::now() < deadline {
            std::thread::sleep(RETRY_PAUSE / 5);
            let before = signer.account.nonce;
            signer = get_account(&checker, &self.payer.key.address())?;
            if before < signer.account.nonce && before < first_new {
                deadline = Instant::now() + YIELD_TIMEOUT;
                // Later on, a busy account could keep a run alive that never gets a turn.
                if flight.sent_at.is_none() {
                    flight.advanced_at = Instant::now();
                }
            }
        }
        Ok(signer)
    }

    /// The next transaction of a group. `None` if no row is open. `version` is that of its
    /// marker, which a list with references lacks.
    fn next_batch(
        &self,
        round: &Round,
        group: &OpenGroup,
        open: RowSet,
        version: Option<Version>,
    ) -> Result<Option<(RowSet, Vec<Operation>)>> {
        if open == 0 {
            return Ok(None);
        }
        let Some(version) = version else {
            let at = open.trailing_zeros() as usize;
            return Ok(Some((1 << at, self.with_reference(&group.rows[at]))));
        };
        let done = self.groups[group.number].done;
        let head = |rows| {
            self.prefix()
                .chain([round.markers.write(group.number, done | rows, version)])
        };
        let batch = Batch::fitting(
            self.payer.key,
            head(0),
            &group.rows,
            open,
            &round.limits,
            round.batch_bytes,
        )
        .map_err(|why| {
            let row = group.number * GROUP_ROWS + open.trailing_zeros() as usize + 1;
            Error::new(
                ErrorKind::Refused,
                "out_of_bounds",
                format!("row {row}: {why}"),
            )
        })?;
        let rows = group
            .rows
            .iter()
            .enumerate()
            .filter(|(at, _)| batch.rows >> at & 1 == 1);
        Ok(Some((
            batch.rows,
            head(batch.rows)
                .chain(rows.flat_map(|(_, row)| row.operations().cloned()))
                .collect(),
        )))
    }

    /// Two runs must not sign the same bytes, or both would count the rows as their own.
    fn sign(
        &self,
        round: &Round,
        nonce: Nonce,
        operations: Vec<Operation>,
    ) -> Result<SignedTransaction> {
        let mut salt = [0; 32];
        ledger::random::fill(&mut salt);
        // A device ignores the salt.
        let spread = u64::from(self.payer.key.try_seed().is_none())
            * (ledger::random::number() % VALID_BLOCKS);
        let transaction = Transaction {
            chain: self.payer.chain,
            sender: self.payer.key.public_key(),
            nonce,
            last_valid: round.last_valid.after(spread),
            operations,
        };
        Ok(transaction.try_sign(self.payer.key, Some(&salt))?)
    }

    /// Tries a transaction for free, and notes the first of its rows that fails.
    fn fails(
        &mut self,
        round: &Round,
        group: &OpenGroup,
        rows: RowSet,
        operations: &[Operation],
    ) -> Result<bool> {
        // A memo and a reference stay with their payment.
        let steps = Vec::from_iter(operations.chunk_by(|_, next| {
            matches!(next.meaning(), Meaning::Memo(_) | Meaning::Reference(_))
        }));
        let head = steps.len() - rows.count_ones() as usize;
        let signer: api::Account = round.node.get(&paths::account(&self.payer.key.address()))?;
        let dry_run = |count: usize| {
            let signed = self.sign(round, signer.account.nonce, steps[..count].concat())?;
            client::bulk::dry_run(&round.node, &codec::encode(&signed), REQUEST_TIMEOUT)
        };
        let mut tried = dry_run(steps.len())?;
        if tried.code.is_none() {
            return Ok(false);
        }
        // The fee grows with the rows. So the row that fails is the first that cannot be added.
        let (mut fits, mut count) = (head, steps.len());
        while count - fits > 1 {
            // Often all rows fail, so the first one is tried first.
            let middle = if fits == head {
                head + 1
            } else {
                fits.midpoint(count)
            };
            match dry_run(middle)? {
                shorter if shorter.code.is_some() => (count, tried) = (middle, shorter),
                _ => fits = middle,
            }
        }
        let DryRun {
            code: Some(code),
            message,
            ..
        } = tried
        else {
            return Ok(false);
        };
        if is_lost_race(&code)
            || matches!(code.as_str(), "stale_nonce" | "future_nonce" | "expired")
        {
            return Err(Error::new(ErrorKind::Unreachable, code, message));
        }
        let at = (0..GROUP_ROWS)
            .filter(|at| rows >> at & 1 == 1)
            .nth(count - head - 1)
            .unwrap_or_default();
        let message = message
            .split_once(": ")
            .filter(|_| message.starts_with("operation "))
            .map_or(&*message, |(_, why)| why);
        self.fail_row(group.number * GROUP_ROWS + at, &code, message);
        Ok(true)
    }
}
