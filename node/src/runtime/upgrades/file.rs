//! The file `approvals.json`, which keeps approvals of an upgrade across restarts.

use crate::{runtime::NodeError, versions::APPROVALS_FORMAT};
use ledger::{
    codec,
    hash::ChainId,
    store::{
        StoreError,
        disk::{free_name, rename, write_atomic},
    },
    transaction::SignedTransaction,
    upgrade::ApprovalPool,
};
use serde::Deserialize;
use std::{error::Error, fs, io::ErrorKind, path::Path};

#[derive(Deserialize)]
struct Content {
    /// Signed transactions in hex.
    approvals: Vec<String>,
}

pub fn write(path: &Path, pool: &ApprovalPool) -> Result<(), StoreError> {
    let approvals = pool.iter().map(|a| hex::encode(codec::encode(a.signed())));
    let content =
        serde_json::json!({"format": APPROVALS_FORMAT, "approvals": Vec::from_iter(approvals)});
    write_atomic(path, format!("{content:#}\n").as_bytes())
}

/// Reads the file, if there is one. A damaged one is set aside, since peers have the approvals too.
pub fn read(path: &Path, chain: &ChainId) -> Result<ApprovalPool, NodeError> {
    let bytes = match fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(ApprovalPool::default()),
        read => read.map_err(NodeError::os("cannot read approvals.json"))?,
    };
    decode(&bytes, chain).or_else(|error| {
        let aside = free_name(path, "damaged")?;
        rename(path, &aside)?;
        tracing::error!(
            %error, file = %aside.display(),
            "the approvals of an upgrade are damaged and were set aside; `tintype query upgrade` shows those that peers send again"
        );
        Ok(ApprovalPool::default())
    })
}

/// Decodes the content of `approvals.json`.
pub fn decode(bytes: &[u8], chain: &ChainId) -> Result<ApprovalPool, Box<dyn Error>> {
    let mut pool = ApprovalPool::default();
    for text in serde_json::from_slice::<Content>(bytes)?.approvals {
        pool.insert(SignedTransaction::decode(&hex::decode(text)?)?.verify(chain)?);
    }
    Ok(pool)
}
