//! Programs on the library of release `a1a4e2f` compile, such as that release's example.

#![allow(deprecated, reason = "the old names are what is tested")]

#[allow(dead_code, reason = "it only has to compile")]
#[path = "../../../tests/releases/a1a4e2f/examples/verify_query.rs"]
mod verify_query;

use ledger::{
    block::rules::Misplaced::Chain,
    hash::ChainId,
    light::{FollowError, Followed, LightError, RecordsPage, Trusted},
    state::tree::Place,
    test_chain,
    units::{Height, Power},
};

#[test]
fn old_names_mean_what_the_new_ones_do() {
    let keys = test_chain::keys(1, 3);
    let Followed { trusted, .. } = Followed {
        trusted: Trusted::genesis(&test_chain::genesis("c", &keys, vec![])).unwrap(),
        headers_checked: 0,
        validator_set_changes: 0,
    };
    let header = test_chain::header(trusted.chain(), 1, &keys);
    assert_eq!(
        header.check_alone(&ChainId([7; 32])),
        Err(Chain(header.chain))
    );

    let set = test_chain::validator_set(&keys);
    assert!(set.has_correct(Power(2)) && !set.has_correct(Power(1)));

    assert!(LightError::NoBlock.is_lie());
    let failed = FollowError::Fetch {
        height: Height(1),
        source: (),
    };
    assert!(!failed.is_lie());
    assert!(!LightError::OtherProtocol(700).is_lie());
    let (asked, found) = (Height(1), Height(2));
    assert!(FollowError::<()>::OtherHeight { asked, found }.is_lie());
}

#[test]
fn the_end_of_a_page_has_both_names() {
    for next_after in [None, Some(Place([3; 32]))] {
        let page = RecordsPage {
            records: Vec::new(),
            next_after,
        };
        assert_eq!(page.more_after, next_after);
    }
}
