//! The records in which an account notes its labels, and which rows of each list are done.
//!
//! | key | value |
//! |---|---|
//! | `list/LABEL` | JSON with the number of `rows`, their `hash`, and for payments their `reading` and `fingerprint` |
//! | `rows/GROUP/LABEL` | 16 hex digits, with bit N set if row N of the group is done |
//!
//! They are in a space that the account owns, so nobody else can write or delete one. Its name
//! follows from the address. If another account has taken that name, the space gets a random ending,
//! and is found among all spaces. Such a space is created with the nonce of the state that lacked it, so an
//! account never gets two.

use super::{
    Bulk, Payer, RowList, RowSet, fingerprint::Fingerprint, list::ListReading,
    payments::PaymentRules,
};
use crate::rows::RowFile;
use client::{
    Client, Error, ErrorKind, Options, ProofChecker, Result, Sender, api, get_entries, paths,
};
use ledger::{
    hash::{Address, Hash},
    state::entries::{Key, Space},
    transaction::Operation,
    units::{Height, Nonce, Version},
};
use serde::{Deserialize, Serialize};
use std::{fmt, str::FromStr};

const LABEL_BYTES_MAX: usize = 64;

/// The name of one list among those of an account. Upper and lower case do not differ.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Label(String);

impl FromStr for Label {
    type Err = String;

    fn from_str(text: &str) -> std::result::Result<Self, String> {
        let label = text.trim().to_lowercase();
        match (1..=LABEL_BYTES_MAX).contains(&label.len()) && !label.contains(char::is_control) {
            true => Ok(Self(label)),
            false => Err(format!(
                "a label has 1 to {LABEL_BYTES_MAX} bytes, and no control characters"
            )),
        }
    }
}

impl fmt::Display for Label {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[derive(Serialize, Deserialize)]
pub(super) struct ListMarker {
    pub rows: usize,
    pub hash: Hash,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reading: Option<ListReading>,
    /// Releases up to 0.1.7 wrote none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fingerprint: Option<Fingerprint>,
}

impl ListMarker {
    pub fn sends_references(&self) -> bool {
        self.reading
            .as_ref()
            .is_some_and(|reading| reading.reference_column.is_some())
    }

    /// Fails unless `own` is the list that was begun. No advice may lead to a second payment.
    fn check(&self, own: &Self, label: &Label) -> Result {
        let used = |message: String, help| {
            Err(Error::new(ErrorKind::Refused, "label_used", message).help(help))
        };
        if own.sends_references() && !self.sends_references() {
            return used(
                format!("the label {label} belongs to a list that records no references"),
                "finish that list without --reference-column; under a new label, its rows are paid again",
            );
        }
        if (self.rows, self.hash) != (own.rows, own.hash) {
            let (theirs, ours) = (self.rows, own.rows);
            return used(
                format!(
                    "the label {label} belongs to a list of {theirs} rows, and these {ours} rows differ from it or are in another order"
                ),
                "use the original file and options to finish that list; under a new label, every row is sent again",
            );
        }
        let given = own.reading.clone().unwrap_or_default().columns;
        let mut begun = self.reading.iter().flat_map(|reading| &reading.columns);
        // With another memo, a row that is paid would not match its reference.
        if self.sends_references() && given.len() > begun.clone().count() {
            return used(
                format!(
                    "the label {label} belongs to a list that records references, and was begun without these memos"
                ),
                "use the original file and options to finish that list",
            );
        }
        match begun.find(|(_, hash)| !given.values().any(|other| other == *hash)) {
            None => Ok(()),
            Some((name, _)) if given.contains_key(name) => used(
                format!(
                    "the label {label} belongs to a list with these payments, but with other texts in the column `{name}`"
                ),
                "to finish that list, use the original file; only if these are further payments, give them a new label",
            ),
            Some((name, _)) => used(
                format!(
                    "the label {label} belongs to a list with these payments, and with memos from the column `{name}`"
                ),
                "use the original file and options to finish that list",
            ),
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Markers {
    pub space: String,
    pub label: Label,
}

/// What the chain has of a label.
pub(super) struct Claim {
    pub markers: Markers,
    /// The operations that make the label this list's, each for a transaction of its own.
    pub missing: Vec<Operation>,
    pub begun_at: Option<Height>,
    /// The signer's account, from before the label was looked up.
    pub signer: api::Account,
    /// For a space with a random name: the signer's nonce in the state that lacks one.
    nonce: Option<Nonce>,
}

impl Markers {
    pub fn key(&self, group: usize) -> String {
        format!("rows/{group}/{}", self.label)
    }

    /// The rows of a group that are done, and the version of its marker, at a height or the latest one.
    pub fn read(
        &self,
        checker: &ProofChecker<'_>,
        group: usize,
        height: Option<Height>,
    ) -> Result<(RowSet, Version)> {
        let Some(record) = self.record(checker, &self.key(group), height)? else {
            return Ok((0, Version(0)));
        };
        let done = record
            .value
            .and_then(|digits| RowSet::from_str_radix(&digits, 16).ok());
        Ok((done.ok_or_else(|| self.edited())?, record.version))
    }

    pub fn write(&self, group: usize, done: RowSet, version: Version) -> Operation {
        self.put(
            self.key(group),
            format!("{done:016x}").into_bytes(),
            version,
        )
    }

    fn put(&self, key: String, value: Vec<u8>, version: Version) -> Operation {
        Operation::Put {
            space: self.space.clone(),
            key: key.into_bytes(),
            value,
            expected: Some(version),
        }
    }

    fn record(
        &self,
        checker: &ProofChecker<'_>,
        key: &str,
        height: Option<Height>,
    ) -> Result<Option<api::SpaceRecord>> {
        let path =
            paths::record(&self.space, key) + &paths::query(height.map(|at| at.0), &["proof=true"]);
        let found = checker.get_verified::<api::Record>(&path, &(self.space.clone(), key.into()));
        Ok(if_exists(found)?.map(|answer| answer.record))
    }

    fn edited(&self) -> Error {
        let message = format!(
            "the space {} has writers, or a record that no list has written",
            self.space
        );
        Error::new(ErrorKind::Refused, "label_used", message)
            .help("only `tintype tx pay` and `tintype tx import` may write there: undo the change")
    }
}

pub(super) fn if_exists<T>(found: Result<(T, bool)>) -> Result<Option<T>> {
    match found {
        Err(error) if error.is_absence() => Ok(None),
        found => found.map(|(answer, _)| Some(answer)),
    }
}

pub(super) fn get_account(checker: &ProofChecker<'_>, address: &Address) -> Result<api::Account> {
    let found = checker.get_verified(&(paths::account(address) + "?proof=true"), address);
    if_exists(found)?.ok_or_else(|| {
        let message = format!("account {} does not exist", address.to_bech32());
        Error::new(ErrorKind::Refused, "unknown_account", message)
            .help("the first transfer to an address creates its account")
    })
}

pub(super) fn get_space(
    checker: &ProofChecker<'_>,
    name: &str,
    height: Height,
) -> Result<Option<api::Space>> {
    let path = paths::space(name) + &paths::query(Some(height.0), &["proof=true"]);
    if_exists(checker.get_verified(&path, name))
}

impl Bulk<'_> {
    /// # Errors
    /// `label_used` if the label is that of another list.
    pub(super) fn find_claim(&self, node: &Client) -> Result<Claim> {
        let checker = self.payer.checker.asking(node);
        let signer = get_account(&checker, &self.payer.key.address())?;
        let (space, writers) = self.payer.find_space(node, &signer.state_proof)?;
        let label = self.label.clone();
        let markers = Markers { space, label };
        if writers.is_some_and(|count| count > 0) {
            return Err(markers.edited());
        }
        let key = format!("list/{}", self.label);
        let own = ListMarker {
            rows: self.list.len(),
            hash: self.list.hash,
            reading: self.list.reading.clone(),
            fingerprint: self.list.fingerprint.clone(),
        };
        let create = writers.is_none().then(|| Operation::CreateSpace {
            space: markers.space.clone(),
            writers: Vec::new(),
        });
        let mut missing = Vec::from_iter(create);
        let found = writers
            .map(|_| markers.record(&checker, &key, None))
            .transpose()?
            .flatten();
        let begun_at = found.as_ref().map(|record| record.written_at);
        match found
            .map(|record| serde_json::from_str::<ListMarker>(&record.value.unwrap_or_default()))
        {
            None => missing.push(markers.put(
                key,
                serde_json::json!(own).to_string().into(),
                Version(0),
            )),
            Some(Ok(found)) => found.check(&own, &self.label)?,
            Some(Err(_)) => return Err(markers.edited()),
        }
        let is_random = writers.is_none() && markers.space != self.payer.usual_space();
        let nonce = is_random.then_some(signer.account.nonce);
        Ok(Claim {
            markers,
            missing,
            begun_at,
            signer,
            nonce,
        })
    }

    /// Makes the label this list's.
    pub(super) fn claim(&mut self) -> Result<Markers> {
        loop {
            let node = self.payer.node();
            let claim = self.find_claim(&node)?;
            let Some(next) = claim.missing.first() else {
                // Another label may have been claimed for the same rows since the check.
                self.refuse_same_rows(&node, &claim)?;
                return Ok(claim.markers);
            };
            let options = Options {
                nonce: claim.nonce,
                ..Options::waiting(Some(self.payer.patience))
            };
            let operations = Vec::from_iter(self.prefix().chain([next.clone()]));
            let sender = Sender::new(&node)?.or_through(self.payer.nodes.all().to_vec());
            let sent = sender.send(self.payer.key, &operations, options);
            // The sender may have left a node that is cut off.
            self.payer.nodes.switch_to(sender.node());
            sent.map_err(|error| {
                let has_lost_race = matches!(
                    &*error.code,
                    "stale_nonce" | "nonce_taken" | "space_exists" | "version_mismatch"
                );
                if !has_lost_race && error.kind != ErrorKind::Unreachable {
                    return error;
                }
                // A claim applies at most once, so even an undecided one is safe to repeat.
                Error::new(ErrorKind::Unreachable, error.code, error.message).help(error.help)
            })?;
            self.own_nonce = self.own_nonce.map(|nonce| Nonce(nonce.0 + 1));
        }
    }

    /// What each transaction begins with.
    pub(super) fn prefix(&self) -> impl Iterator<Item = Operation> + use<> {
        self.payer
            .acts_as
            .map(|account| Operation::ActAs { account })
            .into_iter()
    }
}

impl Payer<'_> {
    /// Reads a list of payments. One that was begun under this label is read as it was then.
    pub fn read_payments(
        &self,
        file: &RowFile<'_>,
        label: &Label,
        rules: &PaymentRules<'_>,
    ) -> Result<RowList> {
        match self
            .ask(&|node| self.begun(node, label))?
            .map(|marker| marker.reading)
        {
            None => rules.read(file, None),
            Some(Some(reading)) => rules.read(file, Some(&reading)),
            Some(None) => {
                let mut list = rules.read_as_released(file)?;
                list.warnings.push("an earlier release has begun this list, so it is read as it was then: each amount by itself and without a unit, and no column but `to` and `amount`".into());
                Ok(list)
            }
        }
    }

    fn begun(&self, node: &Client, label: &Label) -> Result<Option<ListMarker>> {
        let checker = self.checker.asking(node);
        let (space, _) = self.find_space(
            node,
            &get_account(&checker, &self.key.address())?.state_proof,
        )?;
        let markers = Markers {
            space,
            label: label.clone(),
        };
        let record = markers.record(&checker, &format!("list/{label}"), None)?;
        Ok(record.and_then(|record| serde_json::from_str(&record.value?).ok()))
    }

    fn usual_space(&self) -> String {
        format!("labels-{:.32}", self.account())
    }

    /// The name of the account's space for markers, and the number of its writers if it exists.
    fn find_space(
        &self,
        node: &Client,
        state: &api::StateProof,
    ) -> Result<(String, Option<usize>)> {
        let checker = self.checker.asking(node).at_height(state.height);
        let (owner, name) = (self.account(), self.usual_space());
        match get_space(&checker, &name, state.height)?.map(|space| space.summary) {
            None => return Ok((name, None)),
            Some(space) if space.owner == owner => return Ok((name, Some(space.writers.len()))),
            Some(_) => {}
        }
        let all = get_entries::<Space>(&checker, node, state, Key::spaces_subtree())?;
        let own = all.into_iter().find_map(|(key, space)| match key {
            Key::Space(other) if other.starts_with(&name) && space.owner == owner => {
                Some((other, Some(space.writers.len())))
            }
            _ => None,
        });
        Ok(own.unwrap_or_else(|| (format!("{name}-{:016x}", ledger::random::number()), None)))
    }
}
