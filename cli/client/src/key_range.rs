//! Lists records in the order of their keys. Each record is proven, but not that none is missing.

use crate::{
    Client, ListEnd, Lookup, ProofChecker, Result, paths, proof_checker::WantedState, query,
};
use api_types::{RecordRange, Space, SpaceRecord, StateProof};
use ledger::{
    light::VerifiedState,
    state::{entries, key_order::KeyRange},
    units::Height,
};
use percent_encoding::{NON_ALPHANUMERIC, percent_encode};

/// The most records that a node sends at once.
const PAGE_RECORDS_MAX: usize = 1000;

/// The first records of a range.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RecordsInOrder {
    pub records: Vec<SpaceRecord>,
    /// The key after them, if the range has one. See [`KeyRange::continued_at`].
    pub next: Option<Vec<u8>>,
    /// The state that they are from.
    pub state_proof: StateProof,
    /// Whether each record is proven.
    pub verified: bool,
}

/// Requests up to `limit` records of a range, at this height or else the latest one.
///
/// # Errors
/// `not_found` if there is no such space. [`ErrorKind::NotVerified`](crate::ErrorKind::NotVerified) if a record is false,
/// outside of the range, or out of order.
pub fn get_range(
    checker: &ProofChecker<'_>,
    client: &Client,
    (space, range): (&str, &KeyRange),
    limit: usize,
    height: Option<Height>,
) -> Result<RecordsInOrder> {
    let mut records = Vec::new();
    let end = visit_range(checker, client, (space, range), limit, height, |page| {
        records.extend(page);
        Ok(())
    })?;
    Ok(RecordsInOrder {
        records,
        next: end.next,
        state_proof: end.state_proof,
        verified: end.verified,
    })
}

/// Like [`get_range`], but passes each page to `on_page`. Only the result says whether they were proven.
///
/// # Errors
/// Those of [`get_range`], and of `on_page`.
pub fn visit_range(
    checker: &ProofChecker<'_>,
    client: &Client,
    (space, range): (&str, &KeyRange),
    limit: usize,
    height: Option<Height>,
    mut on_page: impl FnMut(Vec<SpaceRecord>) -> Result,
) -> Result<ListEnd> {
    let page = |range: &KeyRange, limit, height| {
        checker.read_state(height, |wanted| {
            get_page(checker, client, (space, range), limit, (height, wanted))
        })
    };
    let (records, mut end) = page(range, limit, height)?;
    let mut count = records.len();
    on_page(records)?;
    while let Some(next) = end.next.clone().filter(|_| count < limit) {
        let (rest, height) = (range.clone().continued_at(next), end.state_proof.height);
        let (records, page) = page(&rest, limit - count, Some(height))?;
        count += records.len();
        on_page(records)?;
        (end.next, end.verified) = (page.next, end.verified && page.verified);
    }
    Ok(end)
}

fn path(space: &str, range: &KeyRange, limit: usize, height: Option<Height>) -> String {
    let mut path = paths::record_range(space) + &query(height.map(|h| h.0), &["proof=true"]);
    path += &format!("&limit={limit}&reverse={}", range.reverse);
    let keys = [
        ("prefix", Some(&range.prefix)),
        ("from_key", range.from.as_ref()),
        ("to_key", range.to.as_ref()),
    ];
    for (name, key) in keys {
        path.extend(key.map(|key| format!("&{name}={}", percent_encode(key, NON_ALPHANUMERIC))));
    }
    path
}

fn get_page(
    checker: &ProofChecker<'_>,
    client: &Client,
    (space, range): (&str, &KeyRange),
    limit: usize,
    (height, wanted): (Option<Height>, WantedState),
) -> Result<(Vec<SpaceRecord>, ListEnd)> {
    let limit = limit.min(PAGE_RECORDS_MAX);
    let page: RecordRange = match client.lookup(&path(space, range, limit, height))? {
        Lookup::Found(page) => page,
        Lookup::NotFound(error, _) => {
            // This fails with the proof that there is no such space.
            let path = paths::space(space) + &query(height.map(|h| h.0), &["proof=true"]);
            checker.get_verified::<Space>(&path, space)?;
            return Err(*error);
        }
    };
    let invalid = |why: &str| checker.invalid_answer(why);
    let keys = page.records.iter().map(|one| &one.record.key_hex);
    let keys = keys.chain(&page.next_hex).map(hex::decode);
    let mut keys: Vec<Vec<u8>> = keys
        .collect::<std::result::Result<_, _>>()
        .map_err(|e| invalid(&e.to_string()))?;
    let is_in_order = keys.is_sorted_by(|first, second| range.is_before(first, second));
    let has_progress = page.next_hex.is_none() || !page.records.is_empty();
    if !is_in_order
        || !has_progress
        || page.records.len() > limit
        || !keys.iter().all(|key| range.contains(key))
    {
        return Err(invalid("its records are not the first ones of the range"));
    }
    let verified = checker.verify_state(wanted, &page.state_proof, |state, proof| {
        check_records(state, space, &page, &keys)?;
        state
            .entry::<entries::Space>(space, proof)
            .map_err(|e| e.to_string())
    })?;
    let end = ListEnd {
        next: page.next_hex.and_then(|_| keys.pop()),
        state_proof: page.state_proof,
        verified: verified.is_some(),
    };
    Ok((
        page.records.into_iter().map(|one| one.record).collect(),
        end,
    ))
}

fn check_records(
    state: &VerifiedState,
    space: &str,
    page: &RecordRange,
    keys: &[Vec<u8>],
) -> std::result::Result<(), String> {
    for (one, key) in page.records.iter().zip(keys) {
        let proof = ledger::text::from_hex(one.proof.as_deref().unwrap_or_default())
            .map_err(|e| e.to_string())?;
        let proven = state.entry::<entries::Record>(&(space.to_owned(), key.clone()), &proof);
        let proven = proven.map_err(|e| e.to_string())?.into_value();
        if proven.is_none_or(|record| SpaceRecord::new(key, record) != one.record) {
            return Err("a record does not match its proof".into());
        }
    }
    Ok(())
}
