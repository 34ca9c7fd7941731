//! Pictures of the transactions that waited in the whole network, verified with the state and the nodes' own reports.

use crate::{Client, Error, ErrorKind, Lookup, ProofChecker, Result, light_block, paths, query};
use api_types::{Picture, PictureList, PictureTransactions};
use ledger::{
    codec,
    hash::{Address, TxId},
    hash_prefix::HashPrefix,
    light::{PICTURE_RECORD_BYTES_MAX, PictureRecord},
    picture::{self, TxIdPrefix, WaitingReport},
    transaction::SignedTransaction,
    units::Height,
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

/// How long to wait for the nodes' reports, which come with the next blocks.
const REPORTS_TIMEOUT: Duration = Duration::from_secs(5);
/// The most pictures that are searched for a transaction.
const SEARCHED_MAX: usize = 16;
const REPORTS_POLL: Duration = Duration::from_millis(50);
/// Eight full mempools in hex, which bounds what a faulty node can make a client keep.
const TRANSACTIONS_DIGITS_MAX: usize = 1 << 30;

/// The pictures that the newest state certifies, and whether they were verified.
///
/// # Errors
/// `not_found` before the first snapshot height.
pub fn get_pictures(checker: &ProofChecker<'_>) -> Result<(PictureList, bool)> {
    let path = paths::PICTURES.to_owned() + &query(None, &["proof=true"]);
    checker
        .get_verified(&path, &())
        .map_err(|error| match &*error.code {
            "not_found" => Error::new(error.kind, "not_found", "there is no picture yet")
                .help("nodes take the first one at the first snapshot height, or with `tintype snapshot take`"),
            _ => error,
        })
}

/// The picture of a height, and whether it was verified: it has exactly the reports that the state certifies.
///
/// # Errors
/// `not_found` if there is no picture of this height.
pub fn get_picture(
    checker: &ProofChecker<'_>,
    client: &Client,
    height: Height,
) -> Result<(Picture, bool)> {
    let (_, picture, verified) = fetch_picture(checker, client, height)?;
    Ok((picture, verified))
}

/// Like [`get_picture`], but waits some seconds if reports can still arrive. Also returns the last height whose block may contain them, if the
/// picture is not complete until then.
///
/// # Errors
/// `not_found` if there is no picture of this height.
pub fn get_complete_picture(
    checker: &ProofChecker<'_>,
    client: &Client,
    height: Height,
) -> Result<(Picture, bool, Option<Height>)> {
    let deadline = Instant::now() + REPORTS_TIMEOUT;
    loop {
        let (list, picture, verified) = fetch_picture(checker, client, height)?;
        let open_until = open_until(&list, &picture);
        if open_until.is_none() || Instant::now() > deadline {
            return Ok((picture, verified, open_until));
        }
        std::thread::sleep(REPORTS_POLL);
    }
}

/// The last height whose block may contain the missing reports of a picture in the list. `None` if it is complete or closed.
pub fn open_until(list: &PictureList, picture: &Picture) -> Option<Height> {
    let newest = &list.pictures.newest;
    let is_open = !picture.complete
        && picture.height == newest.height
        && list.state_proof.height < newest.closes_after();
    is_open.then(|| newest.closes_after())
}

/// Like [`get_picture`]. Also returns the list that certifies the picture.
fn fetch_picture(
    checker: &ProofChecker<'_>,
    client: &Client,
    height: Height,
) -> Result<(PictureList, Picture, bool)> {
    let (list, verified) = get_pictures(&checker.clone().any_age())?;
    let picture = get_listed_picture(checker, client, &list, height)?;
    Ok((list, picture, verified))
}

/// One of the pictures in a list that was verified.
///
/// # Errors
/// `not_found` if there is no picture of this height, `pruned` if the node no longer has its reports.
pub fn get_listed_picture(
    checker: &ProofChecker<'_>,
    client: &Client,
    list: &PictureList,
    height: Height,
) -> Result<Picture> {
    let path = paths::picture(&height) + &query(None, &["proof=true"]);
    let answer: Picture = client.get(&path)?;
    let certified = if list.pictures.newest.height == height {
        // The answer may have reports that arrived after the list.
        list.pictures.newest.clone()
    } else if answer.height == height && list.pictures.contains(&answer.certified) {
        answer.certified
    } else {
        return Err(checker.invalid_answer("it is not the picture that the state certifies"));
    };
    let parts = certified.parts(&pages(&answer.reports)?);
    let parts = parts.ok_or_else(|| checker.invalid_answer("a report is missing"))?;
    Ok(Picture::new(certified, &parts, answer.reports))
}

/// Proves offline that a transaction waited with some nodes at a snapshot height.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WaitingProof {
    pub transaction: TxId,
    /// The nodes that had the transaction.
    pub waited_with: Vec<Address>,
    /// The picture as the state certifies it.
    pub picture: picture::Picture,
    /// The reports of these nodes that list the transaction: signed transactions in hex.
    pub reports: Vec<String>,
    /// The certified list of pictures.
    #[serde(flatten)]
    pub list: PictureList,
}

impl WaitingProof {
    /// Collects the proof for a transaction that waited at `height`.
    ///
    /// # Errors
    /// `not_found` if there is no such picture, or if the transaction is not in it.
    pub fn get(
        checker: &ProofChecker<'_>,
        client: &Client,
        transaction: &str,
        height: Height,
    ) -> Result<Self> {
        let (list, answer, _) = fetch_picture(checker, client, height)?;
        let transaction = find_waiting(&answer.waiting, transaction, height)?;
        let mut proof = Self {
            transaction,
            waited_with: Vec::new(),
            picture: answer.certified,
            reports: Vec::new(),
            list,
        };
        for text in answer.reports {
            if let Some(node) = proof.node_of(&text)? {
                proof.waited_with.push(node);
                proof.reports.push(text);
            }
        }
        Ok(proof)
    }

    /// Verifies the proof. Returns false if it cannot be verified, and that is accepted.
    ///
    /// # Errors
    /// [`ErrorKind::NotVerified`] if it is wrong.
    pub fn verify(&self, checker: &ProofChecker<'_>) -> Result<bool> {
        let verified = checker.clone().any_age().verify_answer(&self.list, &())?;
        if !self.list.pictures.contains(&self.picture) {
            return Err(checker.invalid_answer("the state does not certify this picture"));
        }
        let nodes = self.reports.iter().map(|text| self.node_of(text));
        let nodes: Vec<Option<Address>> = nodes.collect::<Result<_>>()?;
        let claimed: Vec<Option<Address>> = self.waited_with.iter().copied().map(Some).collect();
        // Two transactions can have the same first bytes, so one report must have the whole id.
        let has_id = |text: &String| {
            let (_, page) = decode_page(text).ok()?;
            let mut full = page.from_clients.iter().chain(&page.from_other_nodes);
            full.any(|id| *id == self.transaction).then_some(())
        };
        if nodes != claimed || !self.reports.iter().any(|text| has_id(text).is_some()) {
            return Err(checker.invalid_answer("the reports do not list the transaction"));
        }
        let ids = self.reports.iter().map(|text| Ok(decode_page(text)?.0));
        if ids.collect::<Result<BTreeSet<TxId>>>()?.len() < self.reports.len() {
            return Err(checker.invalid_answer("a report is repeated"));
        }
        Ok(verified)
    }

    /// The node whose report this is. `None` if the picture does not have this report, or if it does not list the transaction.
    fn node_of(&self, report: &str) -> Result<Option<Address>> {
        let (id, page) = decode_page(report)?;
        let lists = page.from_clients.contains(&self.transaction)
            || page.from_other_nodes.contains(&self.transaction)
            || page
                .from_validators
                .contains(&TxIdPrefix::from(&self.transaction));
        let mut reports = self.picture.reports.iter();
        let report = reports.find(|report| report.pages.contains(&id));
        Ok(report.filter(|_| lists).map(|report| report.node))
    }
}

/// The only waiting transaction whose id begins with these digits.
fn find_waiting(waiting: &[TxId], digits: &str, height: Height) -> Result<TxId> {
    let prefix: HashPrefix = digits.parse().map_err(|_| {
        let message = format!("{digits:?} is not the id of a transaction");
        Error::failed("bad_request", message).help("give 8 to 64 hex digits")
    })?;
    let mut found = waiting.iter().filter(|id| prefix.matches(&(**id).into()));
    match (found.next(), found.next()) {
        (Some(transaction), None) => Ok(*transaction),
        (Some(_), Some(_)) => {
            let message = format!("several transactions begin with {digits}");
            Err(Error::failed("ambiguous", message).help("give more digits, or all 64"))
        }
        (None, _) => {
            let message = format!("transaction {digits} did not wait at height {height}");
            Err(Error::new(ErrorKind::Refused, "not_found", message)
                .help("choose a height at which it was waiting"))
        }
    }
}

/// The picture of a height with everything that proves it offline, and its transactions. `None` if the chain has no picture of this height.
/// Nothing of it is verified.
///
/// # Errors
/// `no_picture` if there is one that cannot be saved, or if the node does not answer.
pub fn get_picture_record(client: &Client, height: Height) -> Result<Option<PictureRecord>> {
    let Some(mut record) = get_picture_reports(client, height)? else {
        return Ok(None);
    };
    // One record has no room for more. `PictureRecord::verify` names those that are left out.
    let mut room = PICTURE_RECORD_BYTES_MAX / 2;
    record.transactions = get_picture_transactions(client, height)?;
    record.transactions.retain(|signed| {
        let bytes = codec::encode(signed).len();
        let fits = bytes <= room;
        room = room.saturating_sub(bytes);
        fits
    });
    if codec::encode(&record).len() > PICTURE_RECORD_BYTES_MAX {
        return Err(no_picture("it is too large"));
    }
    Ok(Some(record))
}

/// The transactions of a picture that a node has. They are not verified.
pub fn get_picture_transactions(client: &Client, height: Height) -> Result<Vec<SignedTransaction>> {
    let path = paths::picture_transactions(&height);
    match client.get::<PictureTransactions>(&path) {
        Err(error) if error.code == "too_large" => {}
        whole => return whole?.transactions.iter().map(|hex| decode(hex)).collect(),
    }
    let (mut all, mut after) = (Vec::<SignedTransaction>::new(), TxId::default());
    let mut digits = 0;
    loop {
        let page: PictureTransactions = client.get(&format!("{path}?after={after}"))?;
        for text in &page.transactions {
            digits += text.len();
            all.push(decode(text)?);
        }
        match page.next {
            None => break,
            Some(_) if page.transactions.is_empty() || digits > TRANSACTIONS_DIGITS_MAX => {
                let message = "the pages of the picture's transactions do not end";
                return Err(Error::failed("bad_answer", message));
            }
            Some(next) => after = next,
        }
    }
    // Pages are ordered by id, but a transaction needs those with lower nonces before it.
    all.sort_by_key(|signed| signed.transaction.nonce);
    Ok(all)
}

/// The waiting transactions that are not in the field `waiting`, because the validator that
/// accepted them has not reported, and the others list only their first bytes.
pub fn waiting_by_prefix(picture: &Picture) -> Result<BTreeSet<TxIdPrefix>> {
    let parts = picture.certified.parts(&pages(&picture.reports)?);
    let parts = parts.ok_or_else(|| Error::failed("bad_answer", "a report is missing"))?;
    Ok(picture::listed_by_prefix(&parts))
}

/// Like [`get_picture_record`], without the waiting transactions themselves.
pub fn get_picture_reports(client: &Client, height: Height) -> Result<Option<PictureRecord>> {
    let path = paths::PICTURES.to_owned() + &query(None, &["proof=true"]);
    let deadline = Instant::now() + REPORTS_TIMEOUT;
    let list = loop {
        let Lookup::Found(list) = client.lookup::<PictureList>(&path)? else {
            return Ok(None);
        };
        let newest = &list.pictures.newest;
        // The reports come with the next blocks, whose state certifies them.
        let is_certified = list.state_proof.height > height;
        let is_closed = newest.height != height || list.state_proof.height >= newest.closes_after();
        let is_final = is_closed || newest.has_all_reports();
        if is_certified && is_final || Instant::now() > deadline {
            break list;
        }
        std::thread::sleep(REPORTS_POLL);
    };
    if list.state_proof.height <= height {
        return Err(no_picture("no later block certifies it yet"));
    }
    let path = paths::picture(&height) + &query(None, &["proof=true"]);
    let Lookup::Found(answer) = client.lookup::<Picture>(&path)? else {
        return Ok(None);
    };
    let picture = match list.pictures.newest.height == height {
        true => list.pictures.newest.clone(),
        false => answer.certified,
    };
    let proof = list.state_proof.proof.unwrap_or_default();
    let proof =
        ledger::text::from_hex(&proof).map_err(|e| Error::failed("bad_answer", e.to_string()))?;
    let record = PictureRecord {
        block: light_block(client, &list.state_proof.height.to_string())?,
        proof,
        picture,
        reports: answer
            .reports
            .iter()
            .map(|text| decode(text))
            .collect::<Result<_>>()?,
        transactions: Vec::new(),
    };
    if codec::encode(&record).len() > PICTURE_RECORD_BYTES_MAX {
        return Err(no_picture("it is too large"));
    }
    Ok(Some(record))
}

fn no_picture(why: &str) -> Error {
    let message = format!("the picture of the waiting transactions cannot be saved: {why}");
    Error::failed("no_picture", message)
}

/// The heights of the pictures in which a transaction waited, newest first. `until` is the height of its block.
///
/// # Errors
/// If a picture is wrong. One that the node does not have is left out.
pub fn pictures_with(
    checker: &ProofChecker<'_>,
    client: &Client,
    transaction: &TxId,
    until: Option<Height>,
) -> Result<Vec<Height>> {
    let Ok((list, _)) = get_pictures(&checker.clone().any_age()) else {
        return Ok(Vec::new());
    };
    let earlier = list.pictures.earlier.iter().rev().map(|p| p.height);
    let heights = std::iter::once(list.pictures.newest.height).chain(earlier);
    let mut found = Vec::new();
    let heights = heights.filter(|height| until.is_none_or(|until| *height < until));
    for height in heights.take(SEARCHED_MAX) {
        match get_picture(checker, client, height) {
            Ok((picture, _))
                if picture.waiting.contains(transaction)
                    || waiting_by_prefix(&picture)?.contains(&transaction.into()) =>
            {
                found.push(height)
            }
            // A transaction waits without interruption until its block.
            Ok((picture, _)) if picture.complete && (until.is_some() || !found.is_empty()) => break,
            Ok(_) => {}
            Err(error) if error.kind == ErrorKind::NotVerified => return Err(error),
            Err(_) => break,
        }
    }
    Ok(found)
}

/// The reports by the ids of their transactions. The id covers the report and its signature.
fn pages(reports: &[String]) -> Result<BTreeMap<TxId, WaitingReport>> {
    reports.iter().map(|text| decode_page(text)).collect()
}

fn decode_page(text: &str) -> Result<(TxId, WaitingReport)> {
    let signed = decode(text)?;
    match signed.transaction.report() {
        Some(report) => Ok((signed.id(), report.clone())),
        None => Err(Error::failed(
            "bad_answer",
            "a report contains another kind of transaction",
        )),
    }
}

fn decode(text: &str) -> Result<SignedTransaction> {
    let malformed = |why: String| Error::failed("bad_answer", format!("a transaction: {why}"));
    let bytes = ledger::text::from_hex(text).map_err(|e| malformed(e.to_string()))?;
    let signed = SignedTransaction::decode(&bytes).map_err(|e| malformed(e.to_string()))?;
    Ok(signed.claim().clone())
}
