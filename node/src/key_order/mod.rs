//! Lists the keys of spaces in order, within the state's budget of memory.
//!
//! A small space is sorted at its first request. The keys of a large one are saved after each
//! snapshot, so a start need not read it. A request then applies only what has changed since.
//!
//! Saved keys name the hash of the records that they belong to. Files for another hash, and damaged
//! ones, are made anew. So nothing durable depends on the folder.

mod run;
mod space_keys;

use crate::tasks;
use hashlink::LruCache;
use ledger::{
    hash::Hash,
    state::{
        key_order::{KeyRange, SpaceId, large_spaces},
        tree::{StateMemory, Tree},
    },
    store::frames,
};
use run::Run;
use space_keys::{SpaceKeys, Spill};
use std::{
    collections::BTreeMap,
    fs::{self, File},
    io,
    path::PathBuf,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering::Relaxed},
        mpsc::{RecvTimeoutError, TryRecvError, channel},
    },
    time::Duration,
};

/// Spaces whose keys stay sorted. Each also keeps the records of its last request.
const SPACES_MAX: usize = 64;
/// The largest spaces, whose keys are saved. Each keeps some files open.
const SAVED_SPACES_MAX: usize = 16;
/// A smaller space is read and sorted within a second.
const LARGE_SPACE_BYTES: u64 = 64 << 20;
/// Sorting more keys at once is no faster than merging runs.
const BATCH_BYTES_MAX: u64 = 64 << 20;
/// Half of the time after which clients give up.
const WAIT: Duration = Duration::from_secs(5);
const LIST_FILE: &str = "spaces-1";

/// For each space, the hash of its records and the ids of its runs.
type SavedList = BTreeMap<SpaceId, (Hash, Vec<u64>)>;

#[derive(Debug)]
pub struct KeyOrders {
    dir: PathBuf,
    bytes_max: u64,
    saved: Mutex<BTreeMap<SpaceId, SpaceKeys>>,
    asked: Mutex<LruCache<SpaceId, Arc<AskedSpace>>>,
    is_stopped: AtomicBool,
}

#[derive(Debug, Default)]
struct AskedSpace {
    /// The keys of the last request, and the hash of the saved records that they began with.
    keys: Mutex<(SpaceKeys, Hash)>,
    /// Whether a request has given up, and its work goes on.
    is_late: Mutex<bool>,
    /// Whether a request has come since the last snapshot.
    is_in_use: AtomicBool,
}

/// Marks the end of a request's work, also if a damaged old snapshot unwinds it.
struct Sorting(Arc<AskedSpace>);

impl Drop for Sorting {
    fn drop(&mut self) {
        *lock(&self.0.is_late) = false;
    }
}

impl KeyOrders {
    /// Opens the keys that were saved for the state `snapshot`, and removes all other files.
    pub fn open(dir: PathBuf, snapshot: &Tree, memory: Option<&StateMemory>) -> Self {
        let orders = Self {
            dir,
            bytes_max: memory.map_or(u64::MAX, StateMemory::keys_bytes_max),
            saved: Mutex::default(),
            asked: Mutex::new(LruCache::new(SPACES_MAX)),
            is_stopped: AtomicBool::new(false),
        };
        let mut needed = vec![orders.dir.join(LIST_FILE)];
        let list = File::open(&needed[0]).and_then(|mut file| frames::read(&mut file));
        let mut list: SavedList = list.unwrap_or_default();
        for (space, records) in orders.spaces_to_save(snapshot) {
            let open = |id: &u64| Run::open(&orders.dir, *id).map(Arc::new);
            if let Some((hash, ids)) = list.remove(&space)
                && hash == hash_of(&records)
                && let Ok(runs) = ids.iter().map(open).collect()
            {
                needed.extend(ids.iter().map(|id| Run::path(&orders.dir, *id)));
                lock(&orders.saved).insert(space, SpaceKeys::of_runs(records, runs));
            }
        }
        let files = fs::read_dir(&orders.dir).into_iter().flatten().flatten();
        for file in files.filter(|file| !needed.contains(&file.path())) {
            // A disk that refuses this is reported when keys are saved.
            let _ = fs::remove_file(file.path());
        }
        orders
    }

    /// Saves the keys of the large spaces of a snapshot's state. Only one thread may call this.
    pub fn save(&self, snapshot: &Tree) -> io::Result<()> {
        self.forget_unused();
        let (mut saved, mut result) = (BTreeMap::new(), Ok(()));
        for (space, records) in self.spaces_to_save(snapshot) {
            let before = lock(&self.saved).get(&space).cloned();
            // A request waits for the first sorting, and does not repeat it.
            let asked = before.is_none().then(|| self.asked(space));
            let _waiting = asked.as_ref().map(|asked| lock(&asked.keys));
            let keys = before.unwrap_or_default().at(records, self.spill());
            match keys.and_then(|keys| keys.flushed(self.spill())) {
                Ok(keys) => {
                    saved.insert(space, keys.clone());
                    lock(&self.saved).entry(space).or_insert(keys);
                }
                Err(_) if self.is_stopped.load(Relaxed) => return Ok(()),
                Err(error) => result = Err(error),
            }
        }
        if saved.is_empty() && lock(&self.saved).is_empty() {
            return result;
        }
        let runs = || saved.values().flat_map(|keys| &keys.runs);
        runs().try_for_each(|run| run.sync())?;
        let ids = |keys: &SpaceKeys| keys.runs.iter().map(|run| run.id).collect();
        let entry = |(space, keys): (_, &SpaceKeys)| (space, (hash_of(&keys.records), ids(keys)));
        let list: SavedList = saved.iter().map(|(s, keys)| entry((*s, keys))).collect();
        frames::replace_file(&self.dir.join(LIST_FILE), |file| {
            frames::write(file, &list).map(drop)
        })?;
        let before = std::mem::replace(&mut *lock(&self.saved), saved.clone());
        let old = before.values().flat_map(|keys| &keys.runs);
        old.for_each(|run| run.is_saved.store(false, Relaxed));
        runs().for_each(|run| run.is_saved.store(true, Relaxed));
        result
    }

    /// Ends all sorting.
    pub fn stop(&self) {
        self.is_stopped.store(true, Relaxed);
    }

    /// The first `limit` keys of a range. `None` if that takes long: then the sorting goes on, and
    /// a later request gets them.
    pub fn first(
        self: &Arc<Self>,
        (space, records): (SpaceId, Tree),
        range: &KeyRange,
        limit: usize,
    ) -> io::Result<Option<Vec<Vec<u8>>>> {
        let asked = self.asked(space);
        asked.is_in_use.store(true, Relaxed);
        if records.totals().memory_bytes() < LARGE_SPACE_BYTES {
            return self.find(&asked, (space, records), range, limit).map(Some);
        }
        if *lock(&asked.is_late) {
            return Ok(None);
        }
        let (sender, answer) = channel();
        let (orders, own, range) = (Arc::clone(self), Arc::clone(&asked), range.clone());
        tasks::spawn_thread("key-order", move || {
            // The sender ends first, so a request that sees no end can rely on `Sorting`.
            let (own, sender) = (Sorting(own), sender);
            let _ = sender.send(orders.find(&own.0, (space, records), &range, limit));
        })
        .map_err(|error| io::Error::other(format!("cannot start a thread to sort: {error}")))?;
        let found = answer.recv_timeout(WAIT).or_else(|error| {
            // With this lock, the thread cannot end between the last look and the mark.
            let mut is_late = lock(&asked.is_late);
            let found = answer.try_recv().map_err(|now| match now {
                TryRecvError::Empty => error,
                TryRecvError::Disconnected => RecvTimeoutError::Disconnected,
            });
            *is_late |= matches!(found, Err(RecvTimeoutError::Timeout));
            found
        });
        match found {
            Err(RecvTimeoutError::Timeout) => Ok(None),
            found => found.map_err(io::Error::other)?.map(Some),
        }
    }

    fn find(
        &self,
        asked: &AskedSpace,
        (space, records): (SpaceId, Tree),
        range: &KeyRange,
        limit: usize,
    ) -> io::Result<Vec<Vec<u8>>> {
        let mut last = lock(&asked.keys);
        let (mut keys, mut base) = std::mem::take(&mut *last);
        if let Some(saved) = lock(&self.saved).get(&space)
            && hash_of(&saved.records) != base
        {
            (keys, base) = (saved.clone(), hash_of(&saved.records));
        }
        let find = |keys: SpaceKeys| {
            let keys = keys.at(records.clone(), self.spill())?;
            keys.first(range, limit).map(|found| (keys, found))
        };
        let (keys, found) = find(keys).or_else(|error: io::Error| {
            if ![io::ErrorKind::InvalidData, io::ErrorKind::UnexpectedEof].contains(&error.kind()) {
                return Err(error);
            }
            tracing::warn!(%error, "the keys of a space are sorted again");
            let damaged = lock(&self.saved).remove(&space).unwrap_or_default();
            (damaged.runs.iter()).for_each(|run| run.is_saved.store(false, Relaxed));
            base = Hash::default();
            find(SpaceKeys::default())
        })?;
        *last = (keys, base);
        Ok(found)
    }

    /// Also forgets the spaces that were asked for longest ago, if they take too much memory.
    fn asked(&self, space: SpaceId) -> Arc<AskedSpace> {
        let mut all = lock(&self.asked);
        let asked = all.remove(&space).unwrap_or_default();
        let bytes = |asked: &AskedSpace| asked.keys.try_lock().map_or(0, |keys| keys.0.bytes);
        while all.iter().map(|(_, other)| bytes(other)).sum::<u64>() > self.bytes_max / 2 {
            all.remove_lru();
        }
        all.insert(space, Arc::clone(&asked));
        asked
    }

    /// The records of an old request would become a second copy of their space.
    fn forget_unused(&self) {
        let mut all = lock(&self.asked);
        let unused = all.iter().filter(|(_, asked)| {
            !asked.is_in_use.swap(false, Relaxed) && Arc::strong_count(asked) == 1
        });
        let unused: Vec<SpaceId> = unused.map(|(space, _)| *space).collect();
        let _forgotten = Vec::from_iter(unused.iter().map(|space| all.remove(space)));
        drop(all);
    }

    fn spaces_to_save(&self, snapshot: &Tree) -> Vec<(SpaceId, Tree)> {
        let mut spaces = large_spaces(snapshot, LARGE_SPACE_BYTES.min(self.bytes_max));
        spaces.truncate(SAVED_SPACES_MAX);
        spaces
    }

    /// A quarter of the memory is for a request, one for saving, and a half for earlier requests.
    fn spill(&self) -> Spill<'_> {
        Spill {
            dir: &self.dir,
            bytes_max: BATCH_BYTES_MAX.min(self.bytes_max / 4),
            is_stopped: &self.is_stopped,
        }
    }
}

fn hash_of(records: &Tree) -> Hash {
    records.root().into()
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests;
