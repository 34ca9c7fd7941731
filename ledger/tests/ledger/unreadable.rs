//! An entry that does not decode is an error for every reader, and is never overwritten.

use crate::samples::{CHAIN, address, genesis, key};
use ledger::{
    state::{
        Execution, Inadmissible, InvalidStateTree, State, StateView, UnreadableEntry, ViewError,
        entries::{Account, Key},
        tree::{Change, Op},
    },
    test_chain,
    transaction::Operation,
    units::{Amount, Height},
    untrusted::Untrusted,
};

fn with_other_layout(key: &Key) -> Result<State, InvalidStateTree> {
    let mut tree = State::genesis(&genesis()).unwrap().tree().clone();
    let op = Op::Put {
        key: &key.encode(),
        value: &[1; 33],
    };
    tree.apply(&[Change {
        place: key.place(),
        op,
    }])
    .unwrap();
    State::from_parts(5, Height(1), tree)
}

#[test]
fn an_unreadable_account_is_not_absent() {
    let (to, amount) = (address(30), Amount(1));
    let state = with_other_layout(&Key::Account(to)).unwrap();
    let error = UnreadableEntry(Key::Account(to).place());
    assert_eq!(state.entry::<Account>(&to), Err(error));
    assert_eq!(state.checked_supply(), Err(error));
    let viewed = StateView::from(state.clone()).entry::<Account>(&to);
    assert!(matches!(viewed, Err(ViewError::Unreadable(_))));
    for sender in [key(20), key(30)] {
        let operations = vec![Operation::Transfer { to, amount }];
        let signed = test_chain::signed(CHAIN, &sender, 0, 9, operations);
        let verified = Untrusted::new(signed).verify(&CHAIN).unwrap();
        let mut execution = Execution::new(&state);
        assert_eq!(
            execution.apply(&verified),
            Err(Inadmissible::Unreadable(error))
        );
        assert_eq!(execution.finish().state.root(), state.root());
    }
}

#[test]
fn a_tree_with_unreadable_settings_or_pictures_is_no_state() {
    for key in [Key::Parameters, Key::Validators, Key::Pictures] {
        assert_eq!(
            with_other_layout(&key).unwrap_err(),
            UnreadableEntry(key.place()).into()
        );
    }
}
