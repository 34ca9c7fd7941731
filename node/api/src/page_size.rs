//! Bounds lists of transactions by the size of their JSON.
//!
//! A count bounds too little: a transaction has up to 1 MiB, its JSON can be ten times as long, and
//! clients read at most 64 MiB.

use super::error::ApiError;
use serde::Serialize;
use std::io;

/// A page ends with the item that brings it to this size.
const PAGE_BYTES: usize = 8 << 20;
/// The most for a list that was requested without pages. The rest of the 64 MiB is for the other
/// fields, such as the ids of a block's transactions.
const WHOLE_BYTES_MAX: usize = 40 << 20;

/// Counts the bytes of JSON on a page.
#[derive(Default)]
pub(super) struct PageSize(usize);

impl PageSize {
    pub(super) fn add(&mut self, item: &impl Serialize) {
        // An item that cannot be written also fails in the answer, which reports it.
        let _ = serde_json::to_writer(self, item);
    }

    pub(super) const fn is_full(&self) -> bool {
        self.0 >= PAGE_BYTES
    }
}

impl io::Write for PageSize {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0 += bytes.len();
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Keeps the items that fit on a page, and at least one. Returns whether any were removed.
pub(super) fn cut(items: &mut Vec<impl Serialize>) -> bool {
    let (mut size, count) = (PageSize::default(), items.len());
    items.retain(|item| {
        let fits = !size.is_full();
        if fits {
            size.add(item);
        }
        fits
    });
    items.len() < count
}

/// Refuses a list that is too large for one answer. `first_page` is the parameter that requests it
/// in pages.
pub(super) fn check_whole(items: &[impl Serialize], first_page: &str) -> Result<(), ApiError> {
    let mut size = PageSize::default();
    for item in items {
        size.add(item);
        if size.0 > WHOLE_BYTES_MAX {
            let error = ApiError::too_large("the transactions are too large for one answer");
            return Err(error.with_help(format!(
                "read them in pages: add `{first_page}`, and continue with `next` of each page"
            )));
        }
    }
    Ok(())
}
