//! Copies of the entries that a [long transaction](crate::state::long) reads again in each step.
//!
//! Fuel allows over 200 MB of them. They lie in *packs*, in the order of their reads, and the packs
//! that exceed their share of the budget go to the scratch file. So a step knows which it needs
//! next, and has the disk fetch many at once.

use crate::{
    scratch::Extent,
    state::tree::{EntryRef, Place, StateMemory, summary::PIECE_BYTES_MAX},
};

/// How many packs the disk fetches ahead of a step.
const AHEAD_PACKS: usize = 64;

#[derive(Debug)]
pub(super) struct Copies {
    memory: StateMemory,
    packs: Vec<Pack>,
    /// The pack after those, which still grows.
    open: Vec<u8>,
    /// The saved pack that was read last.
    loaded: Option<(usize, Vec<u8>)>,
}

#[derive(Debug)]
enum Pack {
    InMemory(Vec<u8>),
    Saved { extent: Extent, is_fetched: bool },
}

/// Where a copy is.
#[derive(Clone, Copy, Debug)]
pub(super) struct Copied {
    pack: usize,
    key: usize,
    value: usize,
    end: usize,
}

impl Copies {
    pub const fn new(memory: StateMemory) -> Self {
        Self {
            memory,
            packs: Vec::new(),
            open: Vec::new(),
            loaded: None,
        }
    }

    pub fn add(&mut self, entry: EntryRef<'_>) -> Copied {
        let bytes = entry.key.len() + entry.value.len();
        if !self.open.is_empty() && (self.open.len() + bytes) as u64 > PIECE_BYTES_MAX {
            self.close_pack();
        }
        let key = self.open.len();
        self.open.extend_from_slice(entry.key);
        self.open.extend_from_slice(entry.value);
        Copied {
            pack: self.packs.len(),
            key,
            value: key + entry.key.len(),
            end: key + bytes,
        }
    }

    fn close_pack(&mut self) {
        let (mut bytes, cache) = (std::mem::take(&mut self.open), &self.memory.0);
        self.packs.push(if cache.take_room_for_copies(bytes.len()) {
            bytes.shrink_to_fit();
            Pack::InMemory(bytes)
        } else {
            let (extent, is_fetched) = (cache.write_bytes(bytes), false);
            Pack::Saved { extent, is_fetched }
        });
    }

    pub fn get(&mut self, copied: Copied, place: Place) -> EntryRef<'_> {
        self.loaded.take_if(|(pack, _)| *pack != copied.pack);
        if self.loaded.is_none() {
            self.read_ahead(copied.pack + 1);
        }
        let bytes = match self.packs.get(copied.pack) {
            None => &self.open,
            Some(Pack::InMemory(bytes)) => bytes,
            Some(Pack::Saved { extent, .. }) => {
                let load = || (copied.pack, self.memory.0.read_bytes(*extent));
                &self.loaded.get_or_insert_with(load).1
            }
        };
        let (key, value) = bytes[copied.key..copied.end].split_at(copied.value - copied.key);
        EntryRef { place, key, value }
    }

    fn read_ahead(&mut self, first: usize) {
        for pack in self.packs.iter_mut().skip(first).take(AHEAD_PACKS) {
            if let Pack::Saved { extent, is_fetched } = pack
                && !std::mem::replace(is_fetched, true)
            {
                self.memory.0.read_bytes_ahead(*extent);
            }
        }
    }

    /// The system may have dropped what it has fetched for the last run.
    pub fn begin_run(&mut self) {
        for pack in &mut self.packs {
            if let Pack::Saved { is_fetched, .. } = pack {
                *is_fetched = false;
            }
        }
    }
}

impl Drop for Copies {
    fn drop(&mut self) {
        for pack in &self.packs {
            match pack {
                Pack::InMemory(bytes) => self.memory.0.free_room_for_copies(bytes.len()),
                Pack::Saved { extent, .. } => self.memory.0.free_bytes(*extent),
            }
        }
    }
}
