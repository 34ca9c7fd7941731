//! An account that needs the signatures of m of its n members.
//!
//! The owner sets it up once, and should then renounce the program. Anybody can transfer money to its
//! address. A member proposes a payment or other members. Each approval is a signed call, and the one
//! that completes the quorum carries the proposal out.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use tintype_sdk::{
    Address, Result, caller, delete, emit, ensure, get, height, json, methods, owner, pay, put,
};

methods!(setup, propose, approve, revoke, show);

const MEMBERS_MAX: usize = 32;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Members {
    members: BTreeSet<Address>,
    /// How many of them must approve.
    needed: usize,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
enum Action {
    Pay { to: Address, amount: u64 },
    Replace(Members),
}

#[derive(Serialize, Deserialize)]
struct Proposal {
    action: Action,
    approvals: BTreeSet<Address>,
    proposed_at: u64,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Id {
    id: u64,
}

fn key(id: u64) -> String {
    format!("proposal/{id:020}")
}

impl Members {
    fn check(&self) -> Result {
        let count = self.members.len();
        ensure!(count <= MEMBERS_MAX, "there may be {MEMBERS_MAX} members");
        ensure!(
            (1..=count).contains(&self.needed),
            "1 to {count} approvals can be needed"
        );
        Ok(())
    }

    /// The present members, if the caller is one of them.
    fn with_caller() -> Result<Self> {
        let all: Self = get("members")?.ok_or("the account is not set up")?;
        ensure!(all.members.contains(&caller()), "only a member may do this");
        Ok(all)
    }
}

fn setup(members: Members) -> Result {
    ensure!(
        Some(caller()) == owner(),
        "only the owner may set the account up"
    );
    ensure!(
        get::<Members>("members")?.is_none(),
        "the account is set up already"
    );
    members.check()?;
    put("members", &members)
}

/// Counts as the first approval. Returns the id of the proposal.
fn propose(action: Action) -> Result<u64> {
    if let Action::Replace(members) = &action {
        members.check()?;
    }
    let id = get("last")?.unwrap_or(0_u64) + 1;
    put("last", &id)?;
    emit("proposed", &json!({"id": id, "action": action}))?;
    let proposal = Proposal {
        action,
        approvals: BTreeSet::new(),
        proposed_at: height(),
    };
    add_approval(id, proposal)?;
    Ok(id)
}

/// Returns whether the proposal was carried out.
fn approve(Id { id }: Id) -> Result<bool> {
    add_approval(id, show(Id { id })?)
}

fn add_approval(id: u64, mut proposal: Proposal) -> Result<bool> {
    let Members { members, needed } = Members::with_caller()?;
    ensure!(
        proposal.approvals.insert(caller()),
        "you have approved this already"
    );
    // Those of former members do not count.
    proposal.approvals.retain(|member| members.contains(member));
    if proposal.approvals.len() < needed {
        put(&key(id), &proposal)?;
        return Ok(false);
    }
    delete(&key(id));
    match &proposal.action {
        Action::Pay { to, amount } => pay(*to, *amount),
        Action::Replace(members) => put("members", members)?,
    }
    emit("done", &json!({"id": id}))?;
    Ok(true)
}

/// Takes the caller's approval back. A proposal without any is deleted.
fn revoke(Id { id }: Id) -> Result {
    let mut proposal = show(Id { id })?;
    ensure!(
        proposal.approvals.remove(&caller()),
        "you have not approved this"
    );
    if proposal.approvals.is_empty() {
        delete(&key(id));
        return Ok(());
    }
    put(&key(id), &proposal)
}

fn show(Id { id }: Id) -> Result<Proposal> {
    Ok(get(&key(id))?.ok_or(format!("proposal {id} is not open"))?)
}

#[cfg(test)]
mod tests {
    use tintype_sdk::{
        Value, json,
        testing::{BALANCE, Chain, PROGRAM},
    };

    fn members(chain: &Chain, names: &[&str], needed: usize) -> Value {
        json!({"members": Vec::from_iter(names.iter().map(|name| chain.address(name))), "needed": needed})
    }

    /// Two of bob, carol and dave. The account has 500, and bob has proposed to pay 100 to alice.
    fn with_proposal() -> Chain {
        let mut chain = Chain::new();
        let all = members(&chain, &["bob", "carol", "dave"], 2);
        chain.call("bob", "setup", &all).unwrap_err();
        chain.call_with("alice", 500, "setup", &all).unwrap();
        chain.call("alice", "setup", &all).unwrap_err();
        let payment = json!({"pay": {"to": chain.address("alice"), "amount": 100}});
        assert_eq!(chain.call("bob", "propose", payment).unwrap().result, 1);
        chain
    }

    #[test]
    fn a_payment_needs_two_different_members_and_is_made_once() {
        let (mut chain, id) = (with_proposal(), json!({"id": 1}));
        assert_eq!(
            chain.call("bob", "approve", &id).unwrap_err(),
            "you have approved this already"
        );
        assert_eq!(
            chain.call("alice", "approve", &id).unwrap_err(),
            "only a member may do this"
        );
        assert_eq!(chain.call("carol", "approve", &id).unwrap().result, true);
        assert_eq!(
            chain.call("dave", "approve", &id).unwrap_err(),
            "proposal 1 is not open"
        );
        assert_eq!(
            [chain.balance("alice"), chain.balance(PROGRAM)],
            [BALANCE - 400, 400]
        );
    }

    #[test]
    fn approvals_of_former_members_and_revoked_ones_do_not_count() {
        let (mut chain, id) = (with_proposal(), json!({"id": 1}));
        let without_bob = json!({"replace": members(&chain, &["carol", "dave"], 2)});
        chain.call("carol", "propose", without_bob).unwrap();
        chain.call("dave", "approve", json!({"id": 2})).unwrap();
        assert_eq!(chain.call("carol", "approve", &id).unwrap().result, false);
        chain.call("carol", "revoke", &id).unwrap();
        chain.call("dave", "approve", &id).unwrap_err();
        assert_eq!(chain.balance(PROGRAM), 500);
    }
}
