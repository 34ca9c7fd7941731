//! Fetches the genesis and the past from peers.

use super::{BootstrapEvent, Visit};
use crate::{config::TEXT_BYTES_MAX, past::PastOffer};
use ledger::{
    codec::{self, ENCODED_BYTES_MAX},
    genesis::Genesis,
    store::disk::{fsync_dir, remove_dir, rename},
};
use p2p::{ChainFile, FILE_PART_BYTES, Peer, Request, Response};
use std::{
    cmp::Reverse,
    collections::BTreeMap,
    io::{self, Cursor, ErrorKind, Read},
    path::Path,
};

/// A peer's file. Reading one that the peer lacks gives [`ErrorKind::NotFound`].
struct PeerFile<'a> {
    visit: &'a Visit<'a>,
    peer: Peer,
    file: ChainFile,
    part: Cursor<Vec<u8>>,
    /// The offset of the next part. `None` after the last one.
    next: Option<u64>,
}

impl Read for PeerFile<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let is_used_up = self.part.position() == self.part.get_ref().len() as u64;
        if let Some(offset) = self.next.filter(|_| is_used_up) {
            let (
                Visit {
                    runtime, network, ..
                },
                file,
            ) = (self.visit, self.file);
            let ask = || {
                runtime
                    .block_on(network.request(self.peer, Request::File { file, offset }))
                    .ok()
            };
            let bytes = match self.visit.patiently(ask) {
                Some(Response::File(Some(part))) => part.0,
                Some(_) => return Err(ErrorKind::NotFound.into()),
                None => {
                    return Err(io::Error::new(
                        ErrorKind::TimedOut,
                        "the peer does not answer",
                    ));
                }
            };
            self.next = (bytes.len() == FILE_PART_BYTES).then_some(offset + FILE_PART_BYTES as u64);
            self.part = Cursor::new(bytes);
        }
        self.part.read(buffer)
    }
}

impl Visit<'_> {
    fn open(&self, peer: Peer, file: ChainFile) -> PeerFile<'_> {
        PeerFile {
            visit: self,
            peer,
            file,
            part: Cursor::default(),
            next: Some(0),
        }
    }

    fn read(&self, peer: Peer, file: ChainFile, bytes_max: u64) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        self.open(peer, file)
            .take(bytes_max)
            .read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    pub(super) fn genesis(&self) -> Option<Genesis> {
        self.peers().iter().find_map(|info| {
            let bytes = self
                .read(info.peer, ChainFile::Genesis, TEXT_BYTES_MAX)
                .ok()?;
            let genesis = Genesis::from_json(&bytes).ok()?;
            genesis.rules().ok()?;
            (genesis.chain_id() == self.invitation.chain_id).then_some(genesis)
        })
    }

    /// What the peers of the invitation have, the longest first. Fails if none of them says.
    fn offers(&self) -> io::Result<Vec<(Peer, PastOffer)>> {
        let (invited, mut answers) = (&self.invitation.peers, BTreeMap::new());
        self.patiently(|| {
            for peer in self.peers().iter().map(|info| info.peer) {
                if invited.iter().any(|(key, _)| *key == peer.public_key())
                    && !answers.contains_key(&peer)
                {
                    match self.read(peer, ChainFile::PastOffer, ENCODED_BYTES_MAX as u64) {
                        Ok(bytes) => answers.insert(peer, codec::decode(&bytes, bytes.len()).ok()),
                        Err(error) if error.kind() == ErrorKind::NotFound => {
                            answers.insert(peer, None)
                        }
                        Err(_) => None,
                    };
                }
            }
            (answers.len() == invited.len()).then_some(())
        });
        if answers.is_empty() {
            return Err(io::Error::new(
                ErrorKind::TimedOut,
                "no node of the invitation answers",
            ));
        }
        let offers = answers
            .into_iter()
            .filter_map(|(peer, offer)| Some((peer, offer?)));
        let mut offers: Vec<(Peer, PastOffer)> = offers.collect();
        offers.sort_by_key(|(_, offer)| Reverse(offer.block_count()));
        Ok(offers)
    }

    /// Does nothing if no peer has a past. Otherwise the folder appears once all of it is verified.
    pub(super) fn fetch_past(&self, genesis: &Genesis, folder: &Path) -> io::Result<()> {
        let (unfinished, mut result) = (folder.with_extension("new"), Ok(()));
        remove_dir(&unfinished).map_err(io::Error::other)?;
        for (peer, offer) in self.offers()? {
            let (total, mut blocks) = (offer.block_count(), self.open(peer, ChainFile::PastBlocks));
            let report = |done| (self.on_event)(BootstrapEvent::Past { done, total });
            result = offer.receive(genesis, &mut blocks, &unfinished, &report);
            if result.is_ok() {
                // A file such as `.DS_Store` would make the rename fail.
                if !folder.is_symlink() {
                    remove_dir(folder).map_err(io::Error::other)?;
                }
                let published =
                    rename(&unfinished, folder).and_then(|()| fsync_dir(&folder.join("..")));
                return published.map_err(io::Error::other);
            }
            remove_dir(&unfinished).map_err(io::Error::other)?;
        }
        result
    }
}
