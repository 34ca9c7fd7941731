//! Recognises the payments of a list under any label and in any order.

use crate::rows::Row;
use ledger::{
    codec,
    hash::{Address, Hash},
    units::Amount,
};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

/// Sums of the hashes of rows, which do not depend on their order.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Fingerprint {
    /// Over the recipients and amounts.
    pub payments: u64,
    /// The same with the texts of each column of memos or references.
    pub columns: BTreeMap<String, u64>,
    /// The list's hash without references, for markers that have no fingerprint.
    #[serde(skip)]
    pub in_order: Hash,
}

pub(super) struct FingerprintBuilder {
    names: Vec<String>,
    sums: Fingerprint,
    in_order: Sha256,
}

impl FingerprintBuilder {
    pub fn new(columns: &[&str]) -> Self {
        let mut names = Vec::from_iter(columns.iter().map(|name| name.trim().to_lowercase()));
        names.sort_unstable();
        names.dedup();
        Self {
            names,
            sums: Fingerprint::default(),
            in_order: Sha256::new_with_prefix(codec::encode(&None::<&str>)),
        }
    }

    pub fn add(&mut self, row: &Row<'_>, to: Address, amount: Amount) {
        let payment = codec::encode(&(to, amount));
        let add = |sum: &mut u64, text: &str| {
            let hash = Sha256::new_with_prefix(&payment)
                .chain_update(text)
                .finalize();
            *sum = sum.wrapping_add(
                hash.first_chunk()
                    .map_or(0, |bytes| u64::from_be_bytes(*bytes)),
            );
        };
        self.in_order.update(&payment);
        add(&mut self.sums.payments, "");
        for name in &self.names {
            let text = String::from_iter(row.text(name).unwrap_or_default().split_whitespace());
            if !text.is_empty() {
                // A spreadsheet saves 007 as 7.
                add(
                    self.sums.columns.entry(name.clone()).or_default(),
                    text.trim_start_matches('0'),
                );
            }
        }
    }

    pub fn finish(self) -> Fingerprint {
        Fingerprint {
            in_order: Hash(self.in_order.finalize().into()),
            ..self.sums
        }
    }
}
