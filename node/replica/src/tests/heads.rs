//! Which reported heads a wiped validator relies on.

use super::*;

#[test]
fn a_false_head_does_not_keep_a_wiped_validator_from_voting() {
    let [wiped, malicious, second, third] = keys();
    let state = State::genesis(&genesis(5)).unwrap();
    let mut node = Node::start_as(&wiped, state, vec![], VotingStart::wiped());
    let learning = NotVoting::Learning {
        power_present: Power(0),
        power_needed: Power(3),
    };
    assert_eq!(node.replica.why_not_voting(), Some(learning));
    let mut head = |key: &SecretKey, height: u64, proven: bool| {
        let peer = key.public_key();
        let height = Height(height);
        let block = BlockHash([u8::try_from(height.0).unwrap(); 32]);
        let input = Input::PeerHead(PeerHead {
            peer,
            height,
            block,
            proven,
        });
        node.step(input, NOW);
    };
    head(&malicious, 100, false);
    for key in [malicious, second, third] {
        head(&key, 0, true);
    }
    let (block, certificate, peer) = committed();
    let blocks = vec![(block, certificate)];
    node.step(Input::Blocks { peer, blocks }, NOW);
    node.step(Input::Timer(Timer::Idle(Height(2))), NOW);
    assert_eq!(node.replica.state.height(), FIRST);
    assert_eq!(
        node.replica.why_not_voting(),
        Some(NotVoting::Until(Height(3)))
    );
    assert!(node.replica.voting.may_vote(Height(3)));
}
