//! Stores evidence against validators in `DIR/evidence/HEIGHT-VALIDATOR.json`. A file is durable before the alarm is raised, and is never
//! overwritten. The number of files for each validator is limited, since a validator can double-sign as often as it likes. Later evidence
//! is still shown to peers, so that all nodes know whether a key is still used on two machines.
//!
//! Files against a validator are a problem until the operator moves them away. `DIR/evidence.json`
//! keeps the last height of each validator's evidence, so that peers do not bring it back.

use crate::{
    replica::{
        Alarm,
        evidence::{Equivocation, InvalidEvidence},
    },
    runtime::{
        chain_view::ChainView,
        lock,
        monitoring::{
            alarms::Alarms,
            jobs::{Job, Jobs},
        },
    },
};
use ledger::{
    hash::{Address, ChainId},
    store::{
        StoreError,
        disk::{create_dir, write_atomic},
    },
    units::Height,
    validators::ValidatorSet,
};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    fs,
    io::ErrorKind,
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
    /// The last evidence that the disk has refused.
    unstored: Mutex<Option<Equivocation>>,
    jobs: Jobs,
}

#[derive(Default)]
struct FolderContents {
    validators: BTreeMap<Address, KnownEvidence>,
    /// `validators` as it was last saved or read.
    saved: BTreeMap<Address, KnownEvidence>,
    /// The last evidence since the start, encoded for peers, and whom it is about.
    newest: Option<(Address, Vec<u8>)>,
}

/// What this node knows about one validator.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
struct KnownEvidence {
    #[serde(skip)]
    files: usize,
    /// The highest height of any evidence, stored or not.
    last_height: u64,
    /// The operator has dealt with the evidence up to this height.
    cleared_height: u64,
    /// Whether it is no validator any more.
    is_removed: bool,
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

impl FolderContents {
    /// Takes over the files that [`list`] has found.
    fn count(&mut self, files: &[(Address, u64)]) {
        for known in self.validators.values_mut() {
            known.files = 0;
        }
        for (validator, height) in files {
            let known = self.validators.entry(*validator).or_default();
            known.add(*height, true);
        }
        for (validator, known) in &mut self.validators {
            if known.files == 0 {
                known.cleared_height = known.last_height;
                self.newest.take_if(|(about, _)| about == validator);
            }
        }
    }
}

/// The validator and the height of each file. `None` if the folder cannot be read.
fn list(dir: &Path) -> Option<Vec<(Address, u64)>> {
    let parse = |entry: fs::DirEntry| {
        let name = entry.file_name().into_string().ok()?;
        let (height, validator) = name.strip_suffix(".json")?.split_once('-')?;
        Some((validator.parse().ok()?, height.parse().ok()?))
    };
    match fs::read_dir(dir) {
        Ok(entries) => Some(entries.flatten().filter_map(parse).collect()),
        Err(error) => (error.kind() == ErrorKind::NotFound).then(Vec::new),
    }
}

impl EvidenceFolder {
    /// Opens the folder at `dir`. It is created when the first evidence is stored.
    pub fn new(dir: &Path, jobs: &Jobs) -> Self {
        let mut contents = FolderContents::default();
        // Without this file, evidence that was moved away may come back once.
        let text = fs::read(dir.with_extension("json")).unwrap_or_default();
        contents.validators = serde_json::from_slice(&text).unwrap_or_default();
        contents.saved = contents.validators.clone();
        if let Some(files) = list(dir) {
            contents.count(&files);
        }
        Self {
            dir: dir.to_owned(),
            storing: Mutex::default(),
            contents: Mutex::new(contents),
            unstored: Mutex::default(),
            jobs: jobs.clone(),
        }
    }

    /// Notices files that were moved away, and accused validators that were removed.
    pub fn refresh(&self, validators: &ValidatorSet) {
        let _storing = lock(&self.storing);
        let files = list(&self.dir);
        let unsaved = {
            let mut contents = lock(&self.contents);
            if let Some(files) = files {
                contents.count(&files);
            }
            for (validator, known) in &mut contents.validators {
                known.is_removed = validators.get(validator).is_none();
            }
            (contents.validators != contents.saved).then(|| contents.validators.clone())
        };
        if let Some(unsaved) = unsaved {
            // This cannot fail: there are only addresses and numbers.
            let text = serde_json::to_vec(&unsaved).unwrap_or_default();
            let written = write_atomic(&self.dir.with_extension("json"), &text);
            if self.jobs.record(Job::StoreEvidenceHeights, written).is_ok() {
                lock(&self.contents).saved = unsaved;
            }
        }
    }

    /// A sentence for each validator against which there are files. `own` is this node's address.
    pub fn problems(&self, own: Option<Address>, name: impl Fn(&Address) -> String) -> Vec<String> {
        let mut accused = lock(&self.contents).validators.clone();
        accused.retain(|_, known| known.files > 0 && !known.is_removed);
        let problem = |(validator, known): (Address, KnownEvidence)| {
            let who = match own == Some(validator) {
                true => "this node's own key".to_owned(),
                false => format!("the key of validator {}", name(&validator)),
            };
            format!(
                "{who} signed two conflicting messages at height {}: it runs on two machines, or \
                 was stolen. Stop one of the two machines or replace the validator. Then move the \
                 files out of this node's folder `evidence`",
                known.last_height
            )
        };
        accused.into_iter().map(problem).collect()
    }

    /// The last evidence since the start, encoded for peers.
    pub fn newest(&self) -> Option<Vec<u8>> {
        let contents = lock(&self.contents);
        contents.newest.as_ref().map(|(_, bytes)| bytes.clone())
    }

    /// What is known about the same validator.
    fn known(&self, evidence: &Equivocation) -> KnownEvidence {
        let contents = lock(&self.contents);
        let known = contents.validators.get(&evidence.validator);
        known.copied().unwrap_or_default()
    }

    /// Whether there is no evidence against this validator at this height yet. When its files are full, only later heights are new.
    fn is_new(&self, evidence: &Equivocation) -> bool {
        let known = self.known(evidence);
        match known.has_room() {
            true => evidence.height.0 > known.cleared_height && !self.file_of(evidence).exists(),
            false => evidence.height.0 > known.last_height,
        }
    }

    /// Repeats the last [`Self::store`] that has failed.
    pub fn store_again(&self) {
        let unstored = lock(&self.unstored).take();
        if let Some(evidence) = unstored {
            self.store(&evidence);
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
                *lock(&self.unstored) = Some(evidence.clone());
                return false;
            };
            let (validator, file) = (validator.to_bech32(), path.display());
            tracing::error!(%height, %validator, %file, "a validator has signed conflicting messages");
        }
        let mut contents = lock(&self.contents);
        let known = contents.validators.entry(validator);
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

    /// Stores a peer's evidence if it is new and its height is `above` this one, and raises the alarm.
    pub fn store_from_peer(
        &self,
        bytes: &[u8],
        above: Height,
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
        if !is_of_validator || height <= above.0 || is_too_far_ahead || !self.is_new(&evidence) {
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
