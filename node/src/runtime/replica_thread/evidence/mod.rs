//! Stores evidence against validators in `DIR/evidence/HEIGHT-VALIDATOR.json`. A file is durable before the alarm is raised, and is never
//! overwritten. The number of files for each validator is limited, since a validator can double-sign as often as it likes. Later evidence
//! is still shown to peers, so that all nodes know whether a key is still used on two machines.

use crate::replica::{
    Alarm,
    evidence::{Equivocation, InvalidEvidence},
};
use crate::runtime::{
    chain_view::ChainView,
    jobs::{Job, Jobs},
    lock,
    monitoring::alarms::Alarms,
};
use ledger::hash::{Address, ChainId};
use ledger::store::{
    StoreError,
    disk::{create_dir, write_atomic},
};
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Mutex,
};

/// Files that are kept for each validator. One is enough; more only show how often it happened. A file has at most about 4 KB.
const FILES_PER_VALIDATOR_MAX: usize = 16;
/// Evidence is recent if its height is at most this far from the node's last block.
///
/// Evidence from further ahead is ignored. Otherwise a validator could sign conflicting votes for the last possible height, and no later
/// evidence against it would be new.
const RECENT_HEIGHTS: u64 = 1_000;

pub struct EvidenceFolder {
    dir: PathBuf,
    /// Held while evidence is stored. Several peers often show the same evidence at the same time.
    storing: Mutex<()>,
    contents: Mutex<FolderContents>,
    jobs: Jobs,
}

#[derive(Default)]
struct FolderContents {
    /// By the validator's address as in the file names.
    validators: BTreeMap<String, KnownEvidence>,
    /// The last evidence since the start, encoded for peers, and whom it is about.
    newest: Option<(Address, Vec<u8>)>,
}

/// What this node knows about one validator.
#[derive(Clone, Copy, Default)]
struct KnownEvidence {
    files: usize,
    /// The highest height of any evidence, stored or not.
    last_height: u64,
}

impl KnownEvidence {
    const fn has_room(self) -> bool {
        self.files < FILES_PER_VALIDATOR_MAX
    }

    fn add(&mut self, height: u64, is_stored: bool) {
        self.files += usize::from(is_stored);
        self.last_height = self.last_height.max(height);
    }
}

impl EvidenceFolder {
    /// Opens the folder at `dir`. It is created when the first evidence is stored.
    pub fn new(dir: &Path, jobs: &Jobs) -> Self {
        let mut contents = FolderContents::default();
        for entry in std::fs::read_dir(dir).into_iter().flatten().flatten() {
            let name = entry.file_name().to_string_lossy().into_owned();
            let parts = name.strip_suffix(".json").and_then(|n| n.split_once('-'));
            if let Some((height, validator)) = parts
                && let Ok(height) = height.parse()
            {
                let known = contents.validators.entry(validator.to_owned());
                known.or_default().add(height, true);
            }
        }
        Self {
            dir: dir.to_owned(),
            storing: Mutex::default(),
            contents: Mutex::new(contents),
            jobs: jobs.clone(),
        }
    }

    /// The last evidence since the start, encoded for peers.
    pub fn newest(&self) -> Option<Vec<u8>> {
        let contents = lock(&self.contents);
        contents.newest.as_ref().map(|(_, bytes)| bytes.clone())
    }

    /// What is known about the same validator.
    fn known(&self, evidence: &Equivocation) -> KnownEvidence {
        let contents = lock(&self.contents);
        let known = contents.validators.get(&evidence.validator.to_string());
        known.copied().unwrap_or_default()
    }

    /// Whether there is no evidence against this validator at this height yet. When its files are full, only later heights are new.
    fn is_new(&self, evidence: &Equivocation) -> bool {
        let known = self.known(evidence);
        match known.has_room() {
            true => !self.file_of(evidence).exists(),
            false => evidence.height.0 > known.last_height,
        }
    }

    /// Keeps evidence for peers if it is new, and writes it to a file if there is room for one. Returns whether it is new. After an error it
    /// stays new.
    pub fn store(&self, evidence: &Equivocation) -> bool {
        let _storing = lock(&self.storing);
        if !self.is_new(evidence) {
            return false;
        }
        let (height, validator) = (evidence.height, evidence.validator);
        let has_room = self.known(evidence).has_room();
        if has_room {
            let Ok(path) = self.jobs.record(Job::StoreEvidence, self.write(evidence)) else {
                return false;
            };
            let (validator, file) = (validator.to_bech32(), path.display());
            tracing::error!(%height, %validator, %file, "a validator has signed conflicting messages");
        }
        let mut contents = lock(&self.contents);
        let known = contents.validators.entry(validator.to_string());
        known.or_default().add(height.0, has_room);
        // A validator that signs conflicting messages all the time must not hide what another one did.
        if has_room
            || contents
                .newest
                .as_ref()
                .is_none_or(|(about, _)| *about == validator)
        {
            // One pair is enough, and a peer can verify it quickly.
            let mut short = evidence.clone();
            short.conflicts.truncate(1);
            contents.newest = serde_json::to_vec(&short)
                .ok()
                .map(|bytes| (validator, bytes));
        }
        true
    }

    fn file_of(&self, evidence: &Equivocation) -> PathBuf {
        let (height, validator) = (evidence.height.0, evidence.validator);
        self.dir.join(format!("{height:020}-{validator}.json"))
    }

    fn write(&self, evidence: &Equivocation) -> Result<PathBuf, StoreError> {
        let path = self.file_of(evidence);
        create_dir(&self.dir)?;
        // This cannot fail: evidence has only numbers, hashes and keys.
        let text = serde_json::to_vec_pretty(evidence).unwrap_or_default();
        write_atomic(&path, &text)?;
        Ok(path)
    }

    /// Stores a peer's evidence if it is new, and raises the alarm.
    pub fn store_from_peer(
        &self,
        bytes: &[u8],
        chain: &ChainView,
        chain_id: ChainId,
        alarms: &Alarms,
    ) -> Result<(), InvalidEvidence> {
        let evidence = serde_json::from_slice::<Equivocation>(bytes);
        let mut evidence = evidence.map_err(|_| InvalidEvidence::Malformed)?;
        evidence.conflicts.truncate(1);
        let is_of_validator =
            evidence.chain == chain_id && chain.is_validator(&evidence.public_key);
        let (latest, height) = (chain.latest().0, evidence.height.0);
        let is_too_far_ahead = height > latest.saturating_add(RECENT_HEIGHTS);
        if !is_of_validator || is_too_far_ahead || !self.is_new(&evidence) {
            return Ok(());
        }
        evidence.verify()?;
        // After a restart, old evidence without a file looks new. The problem may have been solved since.
        let is_known_problem = !self.known(&evidence).has_room();
        let is_recent = height.saturating_add(RECENT_HEIGHTS) >= latest;
        if self.store(&evidence) && (is_recent || !is_known_problem) {
            let (validator, height) = (evidence.validator, evidence.height);
            alarms.raise(Alarm::Equivocation { validator, height });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
