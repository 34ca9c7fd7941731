//! Sends the open rows of a list in rounds.
//!
//! A round reads the markers of some groups, sends one transaction for each, and waits for them.
//! After any trouble the next round reads the markers again, so nothing else must be remembered.

use super::{
    Bulk, GROUP_ROWS, MESSAGES_MAX, RETRY_PAUSE, RowSet, Summary,
    batch::{Batch, row_bytes},
    list::ListRow,
    markers::{Markers, get_account},
};
use client::{
    Client, Error, ErrorKind, Result,
    api::{self, DryRun, TransactionAnswer, TransactionStatusKind},
    get_prices, paths,
};
use ledger::{
    codec,
    genesis::Parameters,
    hash::TxId,
    transaction::{Operation, SignedTransaction, Transaction},
    units::{Height, Nonce, Version},
};
use rand_core::{OsRng, RngCore};
use std::time::{Duration, Instant};

/// A round takes no further group once it has one of these. A request may have 4 MiB of hex.
const ROUND_GROUPS_MAX: usize = 128;
const ROUND_BYTES_MAX: u64 = 768 << 10;
/// What a killed run has sent can be committed for so many blocks.
const VALID_BLOCKS: u64 = 1_000;
/// How long a round lets other transactions of the account go first. Those of another run would
/// make its own fail, which costs their fees.
const YIELD_TIMEOUT: Duration = Duration::from_secs(2);
const WAIT_SECONDS: u64 = 3;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(8);

/// A group with open rows.
struct OpenGroup {
    number: usize,
    rows: Vec<ListRow>,
}

/// What a round knows of its node.
struct Round {
    node: Client,
    markers: Markers,
    limits: Parameters,
    last_valid: Height,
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
        let (mut open, mut is_careful) = (Vec::<OpenGroup>::new(), is_short);
        let (mut settled, mut deadline) = (None, Instant::now());
        loop {
            open.retain(|group| self.open_rows(group) != 0);
            // After a failure the next rows are likely to fail, too, and each attempt costs a fee.
            let groups_max = if is_careful { 1 } else { ROUND_GROUPS_MAX };
            let mut bytes: u64 = open
                .iter()
                .flat_map(|group| &group.rows)
                .map(row_bytes)
                .sum();
            while open.len() < groups_max
                && bytes < ROUND_BYTES_MAX
                && let Some(number) = next.next()
            {
                let rows = rows
                    .by_ref()
                    .take(GROUP_ROWS)
                    .map(|row| Ok(row?.1))
                    .collect::<Result<_>>()?;
                let group =
                    Some(OpenGroup { number, rows }).filter(|group| self.open_rows(group) != 0);
                bytes += group
                    .iter()
                    .flat_map(|group| &group.rows)
                    .map(row_bytes)
                    .sum::<u64>();
                open.extend(group);
            }
            let count =
                |group: &super::Group| u64::from((group.done | group.failed()).count_ones());
            let now = self.groups.iter().map(count).sum();
            if settled.replace(now) != Some(now) {
                deadline = Instant::now() + self.payer.patience;
                progress(now);
            }
            if open.is_empty() {
                return Ok(());
            }
            if Instant::now() > deadline {
                let message = format!(
                    "no row was committed for {} s",
                    self.payer.patience.as_secs()
                );
                return Err(Error::failed("timeout", message));
            }
            match self.round(&markers, &open[..open.len().min(groups_max)], is_careful) {
                Ok(has_failures) => is_careful = has_failures || is_short,
                Err(error) => self.payer.recover_from(error, deadline)?,
            }
        }
    }

    fn open_rows(&self, open: &OpenGroup) -> RowSet {
        let group = &self.groups[open.number];
        !(group.done | group.failed()) & ((1 << open.rows.len()) - 1)
    }

    /// Returns whether a row has failed. A careful round tries its transactions before it sends them.
    fn round(&mut self, markers: &Markers, open: &[OpenGroup], is_careful: bool) -> Result<bool> {
        let node = self.payer.node();
        let checker = self.payer.checker.asking(&node);
        let signer = self.await_turn(&node)?;
        let round = Round {
            markers: markers.clone(),
            limits: get_prices(&checker, &node)?.parameters,
            last_valid: signer.state_proof.height.after(VALID_BLOCKS),
            node: node.clone(),
        };
        let (mut sent, mut encoded, mut has_failures) = (Vec::new(), Vec::new(), false);
        for group in open {
            let (done, version) = round.markers.read(&checker, group.number)?;
            self.groups[group.number].done |= done;
            self.look_up_earlier(&node, group.number);
            // This node has not seen a transaction that another one has committed.
            if self.groups[group.number].done != done {
                return Err(Error::new(
                    ErrorKind::Unreachable,
                    "behind",
                    format!("{} is behind", node.name()),
                ));
            }
            while let Some((rows, operations)) = self.next_batch(&round, group, version)? {
                if is_careful && self.fails(&round, group, rows, &operations)? {
                    has_failures = true;
                    continue;
                }
                let signed = self.sign(
                    &round,
                    Nonce(signer.next_nonce.0 + sent.len() as u64),
                    operations,
                )?;
                sent.push((group.number, rows, signed.id()));
                encoded.push(codec::encode(&signed));
                break;
            }
        }
        for (number, rows, id) in &sent {
            self.groups[*number].sent.push((*rows, *id, None));
        }
        let encoded: Vec<&[u8]> = encoded.iter().map(Vec::as_slice).collect();
        let answers = match encoded.is_empty() {
            true => Vec::new(),
            false => client::bulk::submit(&node, &encoded, REQUEST_TIMEOUT)?,
        };
        Ok(self.await_outcomes(&node, &sent, answers)? || has_failures)
    }

    /// Reads the signer's account, after its waiting transactions if they do not take long.
    fn await_turn(&self, node: &Client) -> Result<api::Account> {
        let (checker, deadline) = (
            self.payer.checker.asking(node),
            Instant::now() + YIELD_TIMEOUT,
        );
        loop {
            let signer = get_account(&checker, &self.payer.key.address())?;
            if signer.next_nonce <= signer.account.nonce || Instant::now() > deadline {
                return Ok(signer);
            }
            std::thread::sleep(RETRY_PAUSE / 5);
        }
    }

    /// The next transaction of a group. `None` if no row is left.
    fn next_batch(
        &self,
        round: &Round,
        group: &OpenGroup,
        version: Version,
    ) -> Result<Option<(RowSet, Vec<Operation>)>> {
        let (open, done) = (self.open_rows(group), self.groups[group.number].done);
        if open == 0 {
            return Ok(None);
        }
        let head = |rows| {
            self.prefix()
                .chain([round.markers.write(group.number, done | rows, version)])
        };
        let batch = Batch::fitting(self.payer.key, head(0), &group.rows, open, &round.limits)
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
        OsRng.fill_bytes(&mut salt);
        // A device ignores the salt.
        let spread =
            u64::from(self.payer.key.try_seed().is_none()) * (OsRng.next_u64() % VALID_BLOCKS);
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
        // A memo stays with its payment.
        let steps = Vec::from_iter(operations.chunk_by(|_, next| next.memo().is_some()));
        let head = steps.len() - rows.count_ones() as usize;
        let signer: api::Account = round.node.get(&paths::account(&self.payer.key.address()))?;
        let dry_run = |count: usize| {
            let signed = self.sign(round, signer.account.nonce, steps[..count].concat())?;
            let path = format!("{}?dry_run=true", paths::TRANSACTIONS);
            let body = const_hex::encode(codec::encode(&signed));
            round.node.post::<_, DryRun>(&path, &body, REQUEST_TIMEOUT)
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
        if matches!(
            code.as_str(),
            "version_mismatch" | "stale_nonce" | "future_nonce" | "expired"
        ) {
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
        if self.messages.len() < MESSAGES_MAX {
            self.messages
                .insert(group.number * GROUP_ROWS + at, message.to_owned());
        }
        let failed = &mut self.groups[group.number].failed;
        match failed.iter_mut().find(|(_, other)| *other == code) {
            Some((rows, _)) => *rows |= 1 << at,
            None => failed.push((1 << at, code)),
        }
        Ok(true)
    }

    /// Returns whether a transaction has failed because of a row.
    fn await_outcomes(
        &mut self,
        node: &Client,
        sent: &[(usize, RowSet, TxId)],
        answers: Vec<TransactionAnswer>,
    ) -> Result<bool> {
        let (mut has_failures, mut trouble) = (false, None);
        for ((number, _, id), mut answer) in sent.iter().zip(answers) {
            // The transactions after one that is stuck cannot be committed either.
            if answer.status == TransactionStatusKind::Pending && trouble.is_none() {
                let path = format!("{}?wait={WAIT_SECONDS}", paths::transaction(id));
                answer = node.get_within(&path, REQUEST_TIMEOUT)?;
            }
            self.settle(*number, id, &answer);
            match (answer.status, answer.code.as_deref()) {
                (TransactionStatusKind::Committed, _) | (_, Some("version_mismatch")) => {}
                (TransactionStatusKind::Failed, Some(code))
                    if answer.height.is_some() || code == "insufficient_for_fee" =>
                {
                    has_failures = true;
                }
                (_, code) => {
                    let (code, name) = (code.unwrap_or("timeout").to_owned(), node.name());
                    trouble.get_or_insert(Error::new(
                        ErrorKind::Unreachable,
                        code,
                        format!("{name} says: {}", answer.message),
                    ));
                }
            }
        }
        trouble
            .filter(|_| !has_failures)
            .map_or(Ok(has_failures), Err)
    }

    /// Finds out what became of the transactions that an interrupted round has sent.
    fn look_up_earlier(&mut self, node: &Client, number: usize) {
        for (_, id, _) in self.groups[number]
            .sent
            .clone()
            .into_iter()
            .filter(|(.., height)| height.is_none())
        {
            if let Ok(answer) = node.get(&format!("{}?wait=0", paths::transaction(&id))) {
                self.settle(number, &id, &answer);
            }
        }
    }

    fn settle(&mut self, number: usize, id: &TxId, answer: &TransactionAnswer) {
        let group = &mut self.groups[number];
        group.sent.retain_mut(|(rows, other, height)| {
            let is_its = other == id && answer.id == Some(*id);
            if is_its && answer.status == TransactionStatusKind::Committed {
                (*height, group.done) = (answer.height, group.done | *rows);
            }
            !is_its || answer.status != TransactionStatusKind::Failed
        });
    }
}
