//! Fits the rows of a group into one transaction.

use super::{RowSet, list::ListRow};
use ledger::{
    codec,
    genesis::Parameters,
    keys::{DEVICE_MESSAGE_BYTES_MAX, SecretKey},
    meaning::Meaning,
    transaction::Operation,
};

/// The bytes of a signed transaction without operations.
pub(super) const FRAME_BYTES: u64 = 152;

/// A transaction takes no further row beyond this size, unless the links have proven to be fast.
/// It then needs a second on a link that carries 80 kB/s.
pub(super) const SLOW_LINK_BYTES: u64 = 80_000;

pub(super) fn bytes_of(operation: &Operation) -> u64 {
    codec::encode(operation).len() as u64
}

/// The bytes that signing with this key adds to the operations.
pub(super) fn frame_bytes(key: &SecretKey) -> u64 {
    let signs_for = key
        .signs_for()
        .map(|account| Meaning::SignFor { account }.operation());
    FRAME_BYTES + signs_for.as_ref().map_or(0, bytes_of)
}

pub(super) fn row_bytes(row: &ListRow) -> u64 {
    row.operations().map(bytes_of).sum()
}

/// The rows of one transaction.
pub(super) struct Batch {
    pub rows: RowSet,
    pub bytes: u64,
}

impl Batch {
    /// As many of the first open rows as fit into a transaction after `head`. Only a single row
    /// may make it larger than `bytes_wanted`.
    ///
    /// # Errors
    /// Why the first one does not fit.
    pub fn fitting(
        key: &SecretKey,
        head: impl Iterator<Item = Operation>,
        rows: &[ListRow],
        open: RowSet,
        limits: &Parameters,
        bytes_wanted: u64,
    ) -> Result<Self, String> {
        let bytes_wanted = match key.try_seed() {
            Some(_) => bytes_wanted,
            None => bytes_wanted.min(DEVICE_MESSAGE_BYTES_MAX as u64),
        };
        let (mut count, mut batch) = (
            0,
            Self {
                rows: 0,
                bytes: frame_bytes(key),
            },
        );
        let mut add = |batch: &mut Self, operation: &Operation, size: u64, row: RowSet| {
            let bytes = batch.bytes + size;
            let (key, value) = match operation {
                Operation::Put { key, value, .. } => (key.len() as u64, value.len() as u64),
                _ => (0, 0),
            };
            count += 1;
            for (found, max, what) in [
                (key, limits.key_bytes_max.into(), "bytes in a key"),
                (value, limits.value_bytes_max.into(), "bytes in a value"),
                (
                    count,
                    limits.operations_max.into(),
                    "operations in a transaction",
                ),
                (
                    bytes,
                    limits.transaction_bytes_max,
                    "bytes in a transaction",
                ),
            ] {
                if found > max {
                    return Err(format!(
                        "it needs {found} {what}, and the chain allows {max}"
                    ));
                }
            }
            (batch.rows, batch.bytes) = (batch.rows | row, bytes);
            Ok(())
        };
        for operation in head {
            add(&mut batch, &operation, bytes_of(&operation), 0)
                .map_err(|why| format!("for its marker, {why}"))?;
        }
        for (at, row) in rows
            .iter()
            .enumerate()
            .filter(|(at, _)| open >> at & 1 == 1)
        {
            if batch.rows != 0 && batch.bytes + row_bytes(row) > bytes_wanted {
                break;
            }
            match add(&mut batch, &row.operation, row_bytes(row), 1 << at) {
                Err(why) if batch.rows == 0 => return Err(why),
                Err(_) => break,
                Ok(()) => {}
            }
        }
        Ok(batch)
    }
}
