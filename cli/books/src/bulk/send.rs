//! Sends the open rows of a list, with a few seconds of work in flight.
//!
//! A round reads the markers of the groups for which there is room, and sends one transaction for
//! each. Then it waits for the next block with some of them (`flight`). A group is sent again only
//! after its marker or its references were read again, so no trouble can apply a row twice.

use super::{
    Bulk, GROUP_ROWS, RETRY_PAUSE, RowSet, SentRows, Summary,
    batch::{Batch, SLOW_LINK_BYTES},
    evidence::OpenGroup,
    flight::{Flight, SentBatch},
    markers::{Markers, get_account},
};
use client::{
    Client, Error, ErrorKind, Result,
    api::{self, TransactionStatusKind},
    get_prices,
};
use ledger::{
    codec,
    genesis::Parameters,
    transaction::{Operation, SignedTransaction, Transaction},
    units::{Height, Nonce, Version},
};
use std::time::{Duration, Instant};

/// The most groups in flight. If all their transactions fail, each costs its fee.
const OPEN_GROUPS_MAX: usize = 128;
/// The same if each row is a transaction. A node keeps 4,096 transactions of an account.
const OPEN_REFERENCE_GROUPS_MAX: usize = 48;
/// A round takes no further group once it has this many transactions, so that the node can work on
/// them while the next ones are signed.
const ROUND_TRANSACTIONS_MAX: usize = 500;
/// A round takes no further group once it has this many bytes. A request may have 4 MiB of hex.
const ROUND_BYTES_MAX: u64 = 768 << 10;
/// What a killed run has sent can be committed for so many blocks.
const VALID_BLOCKS: u64 = 1_000;
/// How long a round lets other transactions of the account go first while none of them is
/// committed. Those of another run would make its own fail, which costs their fees.
const YIELD_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a node may be silent.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(8);

/// What a round knows of its node.
struct Round {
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
    /// If no row has been settled for the payer's patience, or one is left undecided. A row that
    /// fails is no error.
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
            } else if self.list.referenced > 0 {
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
                let group = OpenGroup::next(number, &mut rows)?;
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
                return self.decide_failed_rows(&markers);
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
                self.payer.nodes.recover_from(error, deadline)?;
            }
        }
    }

    /// A row that has failed can still be paid by an earlier transaction that a node has refused.
    fn decide_failed_rows(&mut self, markers: &Markers) -> Result {
        if self.counts().unknown == 0 {
            return Ok(());
        }
        let node = self.payer.node();
        let signer = get_account(&self.payer.checker.asking(&node), &self.payer.key.address())?;
        let mut rows = self.list.rows()?;
        for number in 0..self.groups.len() {
            let group = OpenGroup::next(number, &mut rows)?;
            if self.groups[number].is_undecided() {
                self.read_references(&node, &signer, &[&group])?;
                self.read_group(&node, (markers, &signer), &group, false)?;
            }
        }
        match self.counts().unknown {
            0 => Ok(()),
            count => Err(Error::failed(
                "timeout",
                format!(
                    "{count} rows cannot be done now, but were sent before and may still be committed"
                ),
            )),
        }
    }

    fn open_rows(&self, open: &OpenGroup) -> RowSet {
        self.groups[open.number].open(open.rows.len())
    }

    /// A careful round waits until nothing is pending, and sends only what the balance covers.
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
            let is_full = batches.len() >= ROUND_TRANSACTIONS_MAX;
            Self::submit(&node, batches, flight)?;
            if is_full {
                return Ok(());
            }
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
    ) -> Result<Vec<SentBatch>> {
        let checker = self.payer.checker.asking(node);
        let signer = match flight.pending.is_empty() {
            true => self.await_turn(node, flight)?,
            false => get_account(&checker, &self.payer.key.address())?,
        };
        flight.account_nonce = signer.account.nonce;
        self.own_nonce = self
            .own_nonce
            .filter(|own| *own == signer.next_nonce && !is_careful);
        let prices = get_prices(&checker, node)?;
        let round = Round {
            markers: markers.clone(),
            limits: prices.parameters,
            last_valid: signer.state_proof.height.after(VALID_BLOCKS),
            batch_bytes: batch_bytes(flight),
        };
        self.read_references(node, &signer, groups)?;
        let mut room = flight.room().min(ROUND_BYTES_MAX);
        let (mut batches, mut sent) = (Vec::new(), Vec::new());
        for group in groups {
            if room == 0 || batches.len() >= ROUND_TRANSACTIONS_MAX {
                break;
            }
            let version = self.read_group(node, (markers, &signer), group, is_careful)?;
            let mut open = if is_careful {
                self.covered_rows(
                    node,
                    (&prices, signer.state_proof.height),
                    (markers, version),
                    group,
                )?
            } else {
                self.open_rows(group)
            };
            let referenced = self.list.referenced_in(&group.rows);
            while open != 0 && room > 0 {
                let at = open.trailing_zeros() as usize;
                let (rows, operations) = if referenced >> at & 1 == 1 {
                    open &= !(1 << at);
                    (1 << at, self.with_reference(&group.rows[at]))
                } else {
                    let unreferenced = open & !referenced;
                    // A marker's version serves once.
                    open &= referenced;
                    self.next_batch(&round, group, unreferenced, version)?
                };
                let nonce = Nonce(signer.next_nonce.0.saturating_add(batches.len() as u64));
                let signed = self.sign(&round, nonce, operations)?;
                let (id, last_valid) = (signed.id(), signed.transaction.last_valid);
                let batch = SentBatch {
                    group: group.number,
                    rows,
                    id,
                    nonce,
                    encoded: codec::encode(&signed),
                };
                room = room.saturating_sub(batch.bytes());
                batches.push(batch);
                sent.push((
                    group.number,
                    SentRows {
                        rows,
                        id,
                        nonce,
                        last_valid,
                        height: None,
                    },
                ));
            }
        }
        // After an error above, nothing has left this process.
        for (number, sent) in sent {
            self.groups[number].sent.push(sent);
        }
        self.own_nonce = self
            .own_nonce
            .map(|own| Nonce(own.0 + batches.len() as u64));
        Ok(batches)
    }

    /// Gives the pending transactions to a node that lacks them. If it refuses one, a later round
    /// signs the remaining rows again.
    pub(super) fn resubmit(node: &Client, flight: &mut Flight) -> Result {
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
            Self::submit(node, batches, flight)?;
        }
        Ok(())
    }

    fn submit(node: &Client, batches: Vec<SentBatch>, flight: &mut Flight) -> Result {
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
            if answer.status == TransactionStatusKind::Pending || answer.height.is_some() {
                flight.pending.push_back(batch);
            } else {
                outcome = outcome.and(Err(flight.note_refusal(node, &answer)));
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

    /// The next transaction with the first of these rows. `version` is that of their marker.
    fn next_batch(
        &self,
        round: &Round,
        group: &OpenGroup,
        mut open: RowSet,
        version: Version,
    ) -> Result<(RowSet, Vec<Operation>)> {
        let known = &self.groups[group.number];
        while known.rows_max.is_some_and(|max| open.count_ones() > max) {
            open &= !(1 << open.ilog2());
        }
        let done = known.done & !self.list.referenced_in(&group.rows);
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
        Ok((
            batch.rows,
            head(batch.rows)
                .chain(rows.flat_map(|(_, row)| row.operations().cloned()))
                .collect(),
        ))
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
}
