//! Remembers the transactions of calls that have ended without a proven result, so that an
//! identical call can take one over instead of paying twice.
//!
//! A note is written before its transaction is sent. While its call runs, nobody else can take it:
//! a note in memory has left the list, and a note in a folder is locked. A killed process loses its
//! lock, and so leaves its note behind.

use crate::clock::now;
use ledger::{
    codec,
    hash::{Hash, TxId},
    transaction::{SignedTransaction, TRANSACTION_BYTES_MAX},
    units::TimestampMs,
};
use serde::{Deserialize, Serialize};
use std::{
    collections::VecDeque,
    fs::{self, File},
    io::{self, Read, Seek, Write},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

/// As many as a node keeps pending for one account. Beyond that, the oldest note is forgotten.
const NOTES_MAX: usize = 4096;
const NOTE_BYTES_MAX: usize = TRANSACTION_BYTES_MAX + 64;
/// The notes' folder, inside that of the sender.
const FOLDER: &str = "undecided";

/// A file contains its encoding, whose length depends only on the transaction.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Note {
    /// The start or the end of the last attempt.
    pub attempted_at: TimestampMs,
    /// Whether no node has admitted that it took the transaction.
    pub was_refused: bool,
    pub signed: SignedTransaction,
}

/// Each note has the hash of its call, the oldest first.
type NoteList = VecDeque<(Hash, Note)>;

#[derive(Clone)]
pub(super) enum Notes {
    Memory(Arc<Mutex<NoteList>>),
    /// Has a file `CALL-ID` for each note.
    Folder(PathBuf),
}

/// A note that belongs to a running call. Dropping it leaves the note for an identical call.
pub(super) struct HeldNote {
    pub note: Note,
    /// `None` once the note is forgotten.
    place: Option<NotePlace>,
}

enum NotePlace {
    Memory(Arc<Mutex<NoteList>>, Hash),
    /// The file is locked.
    File(File, PathBuf),
}

impl Notes {
    pub fn in_folder(dir: &Path) -> Self {
        Self::Folder(dir.join(FOLDER))
    }

    /// Takes a note that an identical call has left.
    pub fn take(&self, call: Hash) -> Option<HeldNote> {
        match self {
            Self::Memory(list) => {
                let mut notes = lock(list);
                let at = notes.iter().position(|(its, _)| *its == call)?;
                let (_, note) = notes.remove(at)?;
                let place = Some(NotePlace::Memory(list.clone(), call));
                Some(HeldNote { note, place })
            }
            Self::Folder(dir) => {
                let (prefix, mut files) = (format!("{call}-"), files_in(dir));
                if files.len() > NOTES_MAX {
                    files
                        .sort_by_cached_key(|file| file.metadata().and_then(|m| m.modified()).ok());
                    let excess = files.drain(..files.len() - NOTES_MAX);
                    excess.filter_map(take_file).for_each(HeldNote::forget);
                }
                files.retain(|file| name_of(file).starts_with(&prefix));
                files.into_iter().find_map(take_file)
            }
        }
    }

    /// Notes a transaction that is about to be sent. `None` if the folder cannot be written, which
    /// must not stop a payment.
    pub fn add(&self, call: Hash, signed: &SignedTransaction) -> Option<HeldNote> {
        let note = Note {
            attempted_at: now(),
            was_refused: false,
            signed: signed.clone(),
        };
        let place = match self {
            Self::Memory(list) => NotePlace::Memory(list.clone(), call),
            Self::Folder(dir) => {
                let path = dir.join(format!("{call}-{}", signed.id()));
                NotePlace::File(create_file(dir, &path, &note).ok()?, path)
            }
        };
        let place = Some(place);
        Some(HeldNote { note, place })
    }
}

impl HeldNote {
    /// Records that an attempt starts or ends now.
    pub fn record_attempt(&mut self, was_refused: bool) {
        (self.note.attempted_at, self.note.was_refused) = (now(), was_refused);
        if let Some(NotePlace::File(file, _)) = &mut self.place {
            // If this fails, the note looks older than it is, and a repeat is refused.
            let _ = (file.rewind()).and_then(|()| file.write_all(&codec::encode(&self.note)));
        }
    }

    pub fn forget(mut self) {
        if let Some(NotePlace::File(_locked, path)) = self.place.take() {
            // If this fails, an identical call gets this result again, and says so.
            let _ = fs::remove_file(path);
        }
    }
}

impl Drop for HeldNote {
    fn drop(&mut self) {
        if let Some(NotePlace::Memory(list, call)) = &self.place {
            let mut notes = lock(list);
            notes.push_back((*call, self.note.clone()));
            if notes.len() > NOTES_MAX {
                notes.pop_front();
            }
        }
    }
}

/// Forgets that this transaction was undecided, once its proven result has reached the user in
/// another way. `dir` is that of [`Sender::noting_in`](crate::Sender::noting_in).
pub fn forget_note(dir: &Path, id: &TxId) {
    let (suffix, mut files) = (format!("-{id}"), files_in(&dir.join(FOLDER)));
    files.retain(|file| name_of(file).ends_with(&suffix));
    files
        .into_iter()
        .filter_map(take_file)
        .for_each(HeldNote::forget);
}

fn lock(list: &Mutex<NoteList>) -> MutexGuard<'_, NoteList> {
    list.lock().unwrap_or_else(PoisonError::into_inner)
}

fn files_in(dir: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    entries.map(|entry| entry.path()).collect()
}

fn name_of(file: &Path) -> &str {
    file.file_name()
        .and_then(|name| name.to_str())
        .unwrap_or_default()
}

/// The file gets its name only when it is whole and locked.
fn create_file(dir: &Path, path: &Path, note: &Note) -> io::Result<File> {
    let mut folder = fs::DirBuilder::new();
    // Anybody who reads a note can send its transaction.
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut folder, 0o700);
    folder.recursive(true).create(dir)?;
    let draft = dir.join(format!("new-{}", ledger::random::number()));
    let mut file = File::create_new(&draft)?;
    let written = (file.lock())
        .and_then(|()| file.write_all(&codec::encode(note)))
        .and_then(|()| fs::rename(&draft, path));
    if written.is_err() {
        let _ = fs::remove_file(&draft);
    }
    written.map(|()| file)
}

/// `None` if a running call holds the note, or the file is no note.
fn take_file(path: PathBuf) -> Option<HeldNote> {
    let file = File::options().read(true).write(true).open(&path).ok()?;
    file.try_lock().ok()?;
    // Its call may have ended between the opening and the lock.
    if !path.exists() {
        return None;
    }
    let mut bytes = Vec::new();
    let mut content = (&file).take(NOTE_BYTES_MAX as u64);
    content.read_to_end(&mut bytes).ok()?;
    let note = codec::decode(&bytes, NOTE_BYTES_MAX).ok()?;
    let place = Some(NotePlace::File(file, path));
    Some(HeldNote { note, place })
}
