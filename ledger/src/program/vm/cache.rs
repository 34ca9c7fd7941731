//! Keeps the most recently used compiled modules, up to a number of bytes.
//!
//! Anybody can fill it with dry runs, which cost nothing. No result depends on what it has.

use super::{Compiled, InvalidCode};
use crate::hash::Hash;
use hashlink::LruCache;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};

/// The memory for the compiled modules of a process.
const CACHED_BYTES_MAX: usize = 64 << 20;
/// `wasmi` does not say what a module takes, so each counts as more than the worst of its size.
/// That takes 12 bytes for each of its own in `ledger/tests/memory.rs`.
const MODULE_BYTES: usize = 64 << 10;
const BYTES_PER_CODE_BYTE: usize = 20;

struct Cache {
    modules: LruCache<Hash, Arc<Compiled>>,
    bytes: usize,
}

impl Cache {
    fn new() -> Self {
        Self {
            modules: LruCache::new_unbounded(),
            bytes: 0,
        }
    }

    fn lock() -> MutexGuard<'static, Self> {
        static CACHE: LazyLock<Mutex<Cache>> = LazyLock::new(|| Mutex::new(Cache::new()));
        CACHE.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn insert(&mut self, hash: Hash, compiled: &Arc<Compiled>) {
        let bytes = |of: &Compiled| MODULE_BYTES + of.code_bytes() * BYTES_PER_CODE_BYTE;
        // Another thread may have compiled the same code meanwhile.
        if self.modules.insert(hash, Arc::clone(compiled)).is_none() {
            self.bytes += bytes(compiled);
        }
        while self.bytes > CACHED_BYTES_MAX
            && let Some((_, oldest)) = self.modules.remove_lru()
        {
            self.bytes -= bytes(&oldest);
        }
    }
}

impl Compiled {
    /// The compiled form of the code with this hash. `code` is called only if it is not kept.
    pub(crate) fn cached<E>(
        hash: Hash,
        code: impl FnOnce() -> Result<Vec<u8>, E>,
    ) -> Result<Result<Arc<Self>, InvalidCode>, E> {
        if let Some(known) = Cache::lock().modules.get(&hash) {
            return Ok(Ok(Arc::clone(known)));
        }
        let compiled = Self::new(&code()?).map(Arc::new);
        if let Ok(compiled) = &compiled {
            Cache::lock().insert(hash, compiled);
        }
        Ok(compiled)
    }

    /// Empties the cache, as a restart does. No result depends on this.
    pub fn forget_all() {
        *Cache::lock() = Cache::new();
    }
}
