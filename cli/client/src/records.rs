//! Lists the records of a space at one height, and proves that none is missing.

use crate::{Client, Error, ProofChecker, Result, paths, proof_checker::WantedState, query};
use api_types::{Records, Space, SpaceRecord, StateProof};
use ledger::{
    light::{RecordsPage, Verified},
    state::{key_order::KeyRange, tree::Place},
    units::Height,
};
use std::thread;

/// The number of records per request.
const PAGE_RECORDS: &str = "limit=1000";

/// All records of a space at one height.
#[derive(Clone, Debug)]
pub struct SpaceRecords {
    /// The records in the order of their keys.
    pub records: Vec<SpaceRecord>,
    /// The state that they are from.
    pub state_proof: StateProof,
    /// Whether it is proven that the records are correct and complete.
    pub verified: bool,
}

/// What is known of a list of records after its last page.
#[derive(Clone, Debug)]
pub struct ListEnd {
    /// The key after the records, if a limit has ended the list.
    pub next: Option<Vec<u8>>,
    /// The state that they are from.
    pub state_proof: StateProof,
    /// Whether all pages are proven.
    pub verified: bool,
}

/// Requests all records of a space, at this height or else the latest one.
///
/// # Errors
/// `not_found` if there is no such space. [`ErrorKind::NotVerified`](crate::ErrorKind::NotVerified) if verification failed.
pub fn get_records(
    checker: &ProofChecker<'_>,
    client: &Client,
    space: &str,
    height: Option<Height>,
) -> Result<SpaceRecords> {
    let all = KeyRange::default();
    get_first_records(checker, client, (space, &all), usize::MAX, height)
}

/// Like [`get_records`], but keeps only the first `limit` records of a range, in its direction. So
/// the space need not fit into memory.
///
/// # Errors
/// Those of [`get_records`].
pub fn get_first_records(
    checker: &ProofChecker<'_>,
    client: &Client,
    (space, range): (&str, &KeyRange),
    limit: usize,
    height: Option<Height>,
) -> Result<SpaceRecords> {
    let mut records = Vec::new();
    let end = visit_records(checker, client, space, height, |page| {
        let key =
            |record: &SpaceRecord| ledger::text::from_hex(&record.key_hex).unwrap_or_default();
        records.extend(page.into_iter().filter(|one| range.contains(&key(one))));
        if records.len() / 2 > limit {
            keep_first(&mut records, range, limit);
        }
        Ok(())
    })?;
    keep_first(&mut records, range, limit);
    Ok(SpaceRecords {
        records,
        state_proof: end.state_proof,
        verified: end.verified,
    })
}

/// Like [`get_records`], but passes each page to `on_page`, in the order of the keys' hashes. Only
/// the result says whether the pages were all there is, and proven.
///
/// # Errors
/// Those of [`get_records`], and of `on_page`.
pub fn visit_records(
    checker: &ProofChecker<'_>,
    client: &Client,
    space: &str,
    height: Option<Height>,
    mut on_page: impl FnMut(Vec<SpaceRecord>) -> Result,
) -> Result<ListEnd> {
    // The answer for the space determines the height of all pages.
    let height = height.map(|height| height.0);
    let path = paths::space(space) + &query(height, &["proof=true"]);
    let (found, mut verified) = checker.get_verified::<Space>(&path, space)?;
    let state_proof = found.state_proof;
    let fetch = |after| get_page(client, space, state_proof.height, after);
    let mut visit = |page: Records, after: Option<Place>| {
        let state = |proof: &StateProof| (proof.height, proof.state_root);
        let proven = checker.verify_state(
            WantedState::At(state_proof.height),
            &page.state_proof,
            |state, proof| state.records(space, after.as_ref(), proof),
        )?;
        if state(&page.state_proof) != state(&state_proof) {
            return Err(checker.invalid_answer("its pages belong to different states"));
        }
        verified &= proven.is_some();
        let (records, next) = match proven.map(Verified::into_value) {
            Some(proven) => {
                let next = proven.next_after;
                (proven_records(checker, proven, &page.records)?, next)
            }
            None => (page.records, page.next_after),
        };
        on_page(records).map(|()| next)
    };
    let (mut page, mut after) = (fetch(None)?, None);
    loop {
        // The node prepares and compresses the next page while this one is verified.
        let claimed = page.next_after;
        let (next, ahead) = thread::scope(|scope| {
            let ahead = claimed.and_then(|_| {
                let request = || fetch(claimed);
                thread::Builder::new().spawn_scoped(scope, request).ok()
            });
            (visit(page, after), ahead.and_then(|one| one.join().ok()))
        });
        let Some(next) = next? else { break };
        // Places must increase from page to page. Otherwise a faulty node could keep this loop running forever.
        if after.is_some_and(|after| next <= after) {
            let message = "the node returned the pages out of order";
            return Err(Error::failed("bad_answer", message));
        }
        after = Some(next);
        page = ahead
            .filter(|_| claimed == after)
            .unwrap_or_else(|| fetch(after))?;
    }
    Ok(ListEnd {
        next: None,
        state_proof,
        verified,
    })
}

fn keep_first(records: &mut Vec<SpaceRecord>, range: &KeyRange, limit: usize) {
    records.sort_by(|a, b| a.key_hex.cmp(&b.key_hex));
    if range.reverse {
        records.reverse();
    }
    records.truncate(limit);
}

/// The records that a page's proof shows. They must be the ones that the node `claimed`.
fn proven_records(
    checker: &ProofChecker<'_>,
    proven: RecordsPage,
    claimed: &[SpaceRecord],
) -> Result<Vec<SpaceRecord>> {
    let records = proven.records.into_iter();
    let records = records.map(|(key, record)| SpaceRecord::new(&key, record));
    let records: Vec<_> = records.collect();
    if records != claimed {
        return Err(checker.invalid_answer("the records do not match their proof"));
    }
    Ok(records)
}

fn get_page(client: &Client, space: &str, height: Height, after: Option<Place>) -> Result<Records> {
    let after_text = after.map(|place| format!("after={place}"));
    let mut parts = vec!["proof=true", PAGE_RECORDS];
    parts.extend(after_text.as_deref());
    client.get(&(paths::records(space) + &query(Some(height.0), &parts)))
}
