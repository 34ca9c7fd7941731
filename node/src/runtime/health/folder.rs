//! Finds what needs an operator in a node's folder, while the node runs and while it is stopped.

use crate::{
    api::ServerCertificate,
    config::NodeDir,
    diagnosis::{FolderFault, FolderFaultKind as Kind},
    runtime::{
        monitoring::{
            clocks::block_in_future,
            diagnostics::WentBack,
            jobs::{Job, Jobs},
        },
        services::identity::Identity,
        storage::{evidence::EvidenceFolder, recovery::damage::Hole},
        threads::clock,
    },
};
use ledger::{block::Header, genesis::Genesis, hash::Address, state::ValidatorNames};
use std::{fs, os::unix::fs::MetadataExt, path::Path, sync::Arc};

/// What changes when a file is written, replaced, or gets another mode.
type FileStamp = Option<(u64, u64, i64, i64)>;

/// Notices if the files that a node needs at its start no longer fit it, and loads a renewed certificate.
pub struct StartFiles {
    pub(super) dir: NodeDir,
    /// Of the files as they were when they last fitted. Reading a large genesis takes long.
    fitting: [FileStamp; 3],
    certificate: Option<Arc<ServerCertificate>>,
}

impl StartFiles {
    /// For a node that has just read them.
    pub fn new(dir: &NodeDir, certificate: Option<Arc<ServerCertificate>>) -> Self {
        Self {
            dir: dir.clone(),
            fitting: stamps(dir),
            certificate,
        }
    }

    pub fn check(&mut self, id: &Identity, jobs: &Jobs) {
        let renewed = self.certificate.as_ref().map_or(Ok(()), |tls| tls.reload());
        if self
            .certificate
            .as_ref()
            .is_some_and(|tls| tls.has_expired())
        {
            jobs.fails(Job::ServeTls, "its certificate has expired");
        } else {
            jobs.works(Job::ServeTls);
        }
        let stamps = stamps(&self.dir);
        if stamps != self.fitting {
            if let Err(why) = self.read(id) {
                return jobs.fails(Job::KeepStartFiles, why);
            }
            self.fitting = stamps;
        }
        jobs.report(Job::KeepStartFiles, renewed);
    }

    fn read(&self, id: &Identity) -> Result<(), Box<dyn std::error::Error>> {
        self.dir.config()?;
        let (found, own) = (self.dir.genesis()?.chain_id(), id.chain_id);
        if found != own {
            let why = format!("its genesis.json defines chain {found:.12}, not its own, {own:.12}");
            return Err(why.into());
        }
        match self.dir.key()?.public_key() == id.node_key {
            true => Ok(()),
            false => Err("its file `key` has another key than it runs with".into()),
        }
    }
}

fn stamps(dir: &NodeDir) -> [FileStamp; 3] {
    let stamp = |path: &Path| {
        let file = fs::metadata(path).ok()?;
        Some((file.ino(), file.len(), file.ctime(), file.ctime_nsec()))
    };
    [dir.config_file(), dir.genesis_file(), dir.key_file()].map(|path| stamp(&path))
}

/// The problems that a stopped node will report again after its start, in the same words. `last` is
/// the header of its last block. Changes no file.
pub fn faults_of_stopped(
    dir: &NodeDir,
    genesis: &Genesis,
    last: Option<&Header>,
) -> Vec<FolderFault> {
    let went_back = WentBack::read(&dir.went_back());
    if let Some(proof) = went_back.filter(|p| last.is_some_and(|last| last.hash() == p.block)) {
        return vec![FolderFault::new(Kind::AbandonedBranch, proof.to_string())];
    }
    let names = ValidatorNames::of_genesis(genesis);
    let name = |who: &Address| names.get(who).map_or_else(|| who.to_bech32(), Into::into);
    let own = dir.validator_key().ok().map(|key| key.address());
    let mut faults = Vec::new();
    for problem in EvidenceFolder::new(&dir.evidence(), &Jobs::default()).problems(own, name) {
        faults.push(FolderFault::new(Kind::Evidence, problem));
    }
    if let Some(last) = last
        && let Some(problem) = block_in_future(last.time, clock::now().unix)
    {
        faults.push(FolderFault::new(Kind::BlockInFuture(last.time), problem));
    }
    let jobs = Jobs::default();
    Hole::check(dir, None, &jobs);
    for problem in jobs.problems() {
        faults.push(FolderFault::new(Kind::Gap, problem));
    }
    faults
}
