//! Which reports a picture accepts, and what follows from them.

use super::*;
use crate::test_chain::{keys, validator_set};

fn ids(count: u8) -> Vec<TxId> {
    (0..count).map(|n| TxId([n; 32])).collect()
}

fn report(page: u32, is_last: bool) -> WaitingReport {
    WaitingReport {
        height: Height(100),
        page,
        is_last,
        ..WaitingReport::default()
    }
}

#[test]
fn a_report_is_split_into_pages_without_loss() {
    let all = WaitingReport {
        from_clients: ids(50),
        from_other_nodes: ids(3),
        from_validators: ids(40).iter().map(TxIdPrefix::from).collect(),
        ..report(0, false)
    };
    let pages = all.clone().into_pages(1024);
    assert!(pages.len() > 2, "{}", pages.len());
    for (number, page) in pages.iter().enumerate() {
        assert_eq!(page.page as usize, number);
        assert_eq!(page.is_last, number + 1 == pages.len());
        assert!(codec::encode(page).len() < 1024);
    }
    let from_clients: Vec<_> = pages.iter().flat_map(|p| p.from_clients.clone()).collect();
    let from_other_nodes: Vec<_> = pages
        .iter()
        .flat_map(|p| p.from_other_nodes.clone())
        .collect();
    let from_validators: Vec<_> = pages
        .iter()
        .flat_map(|p| p.from_validators.clone())
        .collect();
    assert_eq!(
        (from_clients, from_other_nodes, from_validators),
        (all.from_clients, all.from_other_nodes, all.from_validators)
    );
    assert_eq!(report(0, false).into_pages(1024), [report(0, true)]);
}

#[test]
fn a_report_that_is_too_long_is_incomplete() {
    let many = WaitingReport {
        from_clients: vec![TxId([1; 32]); 1_000],
        ..report(0, false)
    };
    let pages = many.into_pages(1024);
    assert_eq!(pages.len(), REPORT_PAGES_MAX);
    assert!(pages.iter().all(|page| !page.is_last));
}

#[test]
fn each_validator_reports_once_and_in_time() {
    let keys = keys(1, 4);
    let mut picture = Picture::new(Height(100), &validator_set(&keys), &[]);
    let (first, id, at) = (keys[0].address(), TxId([7; 32]), Height(101));
    let last = picture.closes_after();
    let wrong = WaitingReport {
        height: Height(99),
        ..report(0, true)
    };
    let page = |found, expected| Err(ReportError::Page { found, expected });
    for (validator, report, at, expected) in [
        (
            first,
            report(0, true),
            last.next(),
            Err(ReportError::Closed(last)),
        ),
        (
            first,
            wrong,
            at,
            Err(ReportError::Height {
                found: Height(99),
                expected: Height(100),
            }),
        ),
        (first, report(1, true), at, page(1, 0)),
        (first, report(0, false), at, Ok(())),
        (first, report(0, true), at, page(0, 1)),
        (first, report(1, true), last, Ok(())),
        (first, report(2, true), at, Err(ReportError::Complete)),
    ] {
        assert_eq!(picture.add(validator, &report, id, at), expected);
    }
    assert_eq!(picture.reports[0].pages, [id, id]);
    assert!(!picture.has_all_reports());
    for key in &keys[1..] {
        picture
            .add(key.address(), &report(0, true), id, at)
            .unwrap();
    }
    assert!(picture.has_all_reports());
}

#[test]
fn what_one_node_has_and_another_lacks_is_in_flight() {
    let [a, b, c] = [1, 2, 3].map(|n| Address([n; 32]));
    let part = |node, from_clients: &[TxId], from_validators: &[TxId]| PicturePart {
        node,
        is_validator: true,
        is_complete: node != c,
        from_clients: from_clients.iter().copied().collect(),
        from_other_nodes: BTreeSet::new(),
        from_validators: from_validators.iter().map(TxIdPrefix::from).collect(),
    };
    let ids = ids(3);
    let parts = [
        part(a, &ids[..2], &[]),
        part(b, &ids[2..], &ids[..1]),
        part(c, &[], &[]),
    ];
    assert_eq!(waiting(&parts).len(), 3);
    let flight = |from, to, id: usize| InFlight {
        from,
        to,
        transactions: vec![ids[id]],
    };
    assert_eq!(in_flight(&parts), [flight(a, b, 1), flight(b, a, 2)]);
}

#[test]
fn the_state_certifies_a_limited_number_of_pictures() {
    let set = validator_set(&keys(1, 4));
    let mut pictures = Pictures::first(Height(1), &set);
    for height in 2..=200 {
        let closed = pictures.newest.hash();
        pictures = pictures.open_next(Height(height), &set, |_| true);
        assert_eq!(pictures.earlier.last().unwrap().hash, closed);
    }
    assert_eq!(pictures.earlier.len() + 1, PICTURES_MAX);
    let heights: Vec<_> = pictures.earlier.iter().map(|p| p.height.0).collect();
    assert_eq!(heights, (73..200).collect::<Vec<_>>());
}

#[test]
fn a_node_that_has_reported_before_is_missed_until_it_is_forgotten() {
    let set = validator_set(&keys(1, 4));
    let (node, poor) = (Address([1; 32]), Address([2; 32]));
    let mut pictures = Pictures::first(Height(100), &set);
    for node in [node, poor] {
        let (id, at) = (TxId([7; 32]), Height(101));
        pictures.newest.add(node, &report(0, true), id, at).unwrap();
    }
    for n in 1..=PICTURES_MAX as u64 + 1 {
        pictures = pictures.open_next(Height(100 + n), &set, |node| *node != poor);
        let is_expected = n <= PICTURES_MAX as u64;
        let expected = Vec::from_iter(is_expected.then_some(node));
        assert_eq!(pictures.absent_others(Height(100 + n)), expected, "{n}");
        let parts = pictures.newest.parts(&BTreeMap::new()).unwrap();
        let missing = parts.iter().filter(|part| part.is_missing()).count();
        assert_eq!(missing, set.len() + expected.len());
    }
    // The list of earlier pictures still has it, so that nodes can read these pictures from their blocks.
    let last = Height(100 + PICTURES_MAX as u64);
    assert_eq!(pictures.absent_others(last), [node]);
}

#[test]
fn a_former_validator_is_expected_and_a_new_one_is_no_other_node() {
    let (old, new) = (validator_set(&keys(1, 4)), validator_set(&keys(2, 4)));
    let pictures = Pictures::first(Height(100), &old).open_next(Height(101), &new, |_| true);
    let former = keys(1, 1)[0].address();
    assert_eq!(pictures.absent_others(Height(101)), [former]);
    assert_eq!(pictures.newest.reports.len(), 5);
    assert!(pictures.newest.reports.is_sorted_by_key(|r| r.node));
}

#[test]
fn a_limited_number_of_other_nodes_can_report_one_page_each() {
    let mut picture = Picture::new(Height(100), &validator_set(&keys(1, 4)), &[]);
    let (id, at) = (TxId([7; 32]), Height(101));
    let other = |n: usize| Address([u8::try_from(n).unwrap(); 32]);
    let mut complete = report(0, true);
    assert!(!picture.accepts(&other(1), &report(1, true), at));
    for n in 0..OTHER_NODES_MAX {
        assert!(picture.accepts(&other(n), &complete, at));
        picture.add(other(n), &complete, id, at).unwrap();
    }
    assert!(picture.reports.is_sorted_by_key(|r| r.node));
    let last = other(OTHER_NODES_MAX);
    assert!(!picture.accepts(&last, &complete, at));
    assert_eq!(
        picture.add(last, &complete, id, at),
        Err(ReportError::TooManyNodes)
    );
    complete.page = 1;
    assert_eq!(
        picture.add(other(0), &complete, id, at),
        Err(ReportError::Complete)
    );
    // There is still room for the validators.
    for key in keys(1, 4) {
        picture
            .add(key.address(), &report(0, true), id, at)
            .unwrap();
    }
    assert!(picture.has_all_reports());
    assert_eq!(picture.closes_after(), Height(132));
}
