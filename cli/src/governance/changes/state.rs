//! Reads the validators, their names, the parameters and the open changes at one height.
//!
//! All of it is proven against one state root, which the chain's genesis verifies. So no node can
//! make an operator sign for another key or other parameters than those meant, or report a change
//! that was not made.

use super::Change;
use crate::{
    failure::{Exit, Failure, Result},
    governance::trust::{checker_for, genesis_for},
    names::Names,
    nodes::context::Context,
};
use client::{Client, ProofChecker, api, get_entries, paths, query};
use ledger::{
    fees::Fees,
    genesis::{Genesis, Parameters},
    hash::Address,
    members::NetworkChange,
    protocol::{NEEDS_PROTOCOL_10, NEEDS_PROTOCOL_11, NEWEST, Rules},
    state::{
        ValidatorNames,
        access::NetworkApprovals,
        entries::{Approval, Approvals, Entry, Key, Record, ValidatorSets},
        reserved::{self, ApprovedChanges, ApprovedFees, GivenNames, ReservedRecord},
        tree::Prefix,
    },
    transaction::Operation,
    units::Height,
    validator_change::{ValidatorChange, is_validator_name},
    validators::{Validator, ValidatorSet},
};
use std::collections::BTreeMap;

/// What approvals depend on, after one block.
pub struct ChangeState {
    pub proof: api::StateProof,
    pub verified: bool,
    pub protocol: u32,
    pub sets: ValidatorSets,
    pub parameters: Parameters,
    pub fees: Fees,
    pub unit: Option<ledger::currency::Unit>,
    pub members: ledger::members::Members,
    /// The names on the chain.
    pub validator_names: ValidatorNames,
    /// Those, and then the names in the folder.
    pub names: Names,
    pub open: Vec<OpenChange>,
    /// Whether the user lets a validator that leaves stay a member. It is no part of the chain.
    pub keeps_member: bool,
}

/// A change with the approvals that count for the next block. There is at least one.
pub struct OpenChange {
    pub change: Change,
    pub approvals: Vec<Approval>,
}

impl ChangeState {
    /// Reads the state at a height, or the latest one.
    pub fn of(context: &Context, client: &Client, height: Option<Height>) -> Result<Self> {
        let genesis = genesis_for(context, client)?;
        let checker = checker_for(context, client, genesis.clone());
        Self::read(
            context,
            client,
            &checker,
            Some(&genesis),
            height.map(|height| height.0),
        )
    }

    pub fn checked(
        context: &Context,
        client: &Client,
        checker: &ProofChecker<'_>,
        height: Option<u64>,
    ) -> Result<Self> {
        let genesis = context.dir.genesis().ok();
        Self::read(context, client, checker, genesis.as_ref(), height)
    }

    fn read(
        context: &Context,
        client: &Client,
        checker: &ProofChecker<'_>,
        genesis: Option<&Genesis>,
        height: Option<u64>,
    ) -> Result<Self> {
        let path = paths::VALIDATORS.to_owned() + &query(height, &["proof=true"]);
        let (answer, verified) = checker.get_verified::<api::Validators>(&path, &())?;
        let proof = &answer.state_proof;
        let records = Records::of(checker, client, proof)?;
        let validator_names = records.names(genesis, checker, &answer)?;
        let first_protocol = genesis.map(|genesis| genesis.protocol_version);
        let protocol = proof.header.as_ref().map(|header| header.protocol_version);
        let mut state = Self {
            verified,
            protocol: protocol.or(first_protocol).unwrap_or(NEWEST),
            sets: only_entry(checker, client, proof)?,
            parameters: only_entry(checker, client, proof)?,
            fees: records.get(checker, &())?,
            unit: match protocol.map(Rules::for_client) {
                Some(Ok(rules)) if rules.has_references => client::get_unit(
                    &checker.asking(client).at_height(proof.height),
                    Some(proof.height),
                )?,
                _ => None,
            },
            members: records.get(checker, &())?,
            names: Names::of_chain(context)
                .asking(client)
                .with_validators(validator_names.clone()),
            validator_names,
            open: Vec::new(),
            keeps_member: false,
            proof: proof.clone(),
        };
        for (key, approvals) in get_entries(checker, client, proof, Key::approvals_subtree())? {
            let (Key::Approvals(proposal), Approvals(approvals)) = (key, approvals) else {
                continue;
            };
            for change in Change::of(&Operation::Approve { proposal }).iter() {
                approvals.iter().for_each(|a| state.count(change, *a));
            }
        }
        for validator in state.voters().clone().iter().map(|v| v.address) {
            let until = |last_valid| Approval {
                validator,
                last_valid,
            };
            if let ApprovedFees(Some((fees, last_valid))) = records.get(checker, &validator)? {
                state.count(&Change::Fees(fees), until(last_valid));
            }
            let units = records
                .get::<reserved::ApprovedUnits>(checker, &validator)?
                .0;
            if let (Some((unit, last_valid)), None) = (units.first(), &state.unit) {
                state.count(&Change::Unit(unit.clone()), until(*last_valid));
            }
            for (change, last_valid) in records.get::<NetworkApprovals>(checker, &validator)?.0 {
                state.count(&Change::Network(change), until(last_valid));
            }
            for (change, last_valid) in records.get::<ApprovedChanges>(checker, &validator)?.0 {
                // The name becomes part of a command to paste.
                if !change.name.as_deref().is_none_or(is_validator_name) {
                    return Err(checker.invalid_answer("it has an invalid name").into());
                }
                state.count(&Change::Validator(change), until(last_valid));
            }
        }
        Ok(state)
    }

    fn count(&mut self, change: &Change, approval: Approval) {
        let is_voter = self.voters().get(&approval.validator).is_some();
        if !is_voter || approval.last_valid <= self.proof.height {
            return;
        }
        match self.open.iter_mut().find(|open| open.change == *change) {
            Some(open) => open.approvals.push(approval),
            None => self.open.push(OpenChange {
                change: change.clone(),
                approvals: vec![approval],
            }),
        }
    }

    /// The validators whose approvals count in the next block.
    pub const fn voters(&self) -> &ValidatorSet {
        &self.sets.next
    }

    /// The validators after all changes that have their quorum.
    pub const fn latest(&self) -> &ValidatorSet {
        &self.sets.after_next
    }

    pub fn approvers(&self, change: &Change) -> Vec<Address> {
        let open = self.open.iter().filter(|open| open.change == *change);
        open.flat_map(|open| open.approvals.iter().map(|a| a.validator))
            .collect()
    }

    /// `None` unless a quorum has made this change. Then a height from which it holds: the first
    /// one, if the change was made in this state's block.
    pub fn applies_from(&self, change: &Change) -> Option<Height> {
        let height = self.proof.height;
        let sets = &self.sets;
        match change {
            Change::Parameters(parameters) => {
                (*parameters == self.parameters).then(|| height.next())
            }
            Change::Unit(unit) => (self.unit.as_ref() == Some(unit)).then(|| height.next()),
            Change::Fees(fees) => (*fees == self.fees).then(|| height.next()),
            Change::Network(change) => {
                let holds = match change {
                    NetworkChange::AddMember(key) => self.members.keys.contains(key),
                    change => self.members.after(*change).is_none(),
                };
                holds.then(|| height.next())
            }
            Change::Validator(change) => {
                let later_first = [(2, &sets.after_next), (1, &sets.next), (0, &sets.current)];
                let with_it = later_first.into_iter();
                let first = with_it.take_while(|(_, set)| self.has(change, set)).last();
                first.map(|(blocks, _)| height.after(blocks))
            }
        }
    }

    fn has(&self, change: &ValidatorChange, set: &ValidatorSet) -> bool {
        let address = change.public_key.address();
        let is_named = |name| self.validator_names.get(&address) == Some(name);
        set.get(&address).map_or(0, |v| v.power.0) == change.power.0
            && change.name.as_deref().is_none_or(is_named)
            && change
                .replaces
                .is_none_or(|old| set.get(&old.address()).is_none())
    }

    /// The second change that a validator's removal or replacement needs, if its key is a member.
    /// The list of an open chain counts too, since it applies as soon as the chain is closed.
    pub fn member_removal(&self, change: &Change) -> Option<Change> {
        let key = change.leaving().filter(|_| !self.keeps_member)?;
        (self.members.keys.contains(&key)).then(|| Change::remove_member(key))
    }

    /// Like [`Change::command`], with what becomes of a membership. Offline, nothing else shows it.
    pub fn command(&self, change: &Change) -> String {
        let is_member = |key| self.members.keys.contains(&key);
        let option = match (change.leaving().is_some_and(is_member), self.keeps_member) {
            (false, _) => "",
            (true, false) => " --remove-member",
            (true, true) => " --keep-member",
        };
        change.command(&self.parameters) + option
    }

    /// Whether more approvals can still make this change.
    pub fn is_possible(&self, change: &Change) -> bool {
        let fits = match change {
            Change::Validator(change) => change.apply(self.latest()).is_ok(),
            Change::Network(change) => self.members.after(*change).is_some(),
            Change::Parameters(_) | Change::Fees(_) => true,
            Change::Unit(_) => self.unit.is_none(),
        };
        fits && self.applies_from(change).is_none()
    }

    pub fn can_name_validators(&self) -> bool {
        Rules::for_client(self.protocol).is_ok_and(|rules| rules.names_validators)
    }

    /// # Errors
    /// `unsupported_protocol` if the chain's protocol cannot express the change.
    pub fn check_protocol(&self, change: &Change) -> Result {
        let rules = Rules::for_client(self.protocol).ok();
        let needs = match change {
            Change::Fees(_) if !rules.is_some_and(|r| r.runs_programs) => "fees need protocol 9",
            Change::Network(_) if !rules.is_some_and(|r| r.controls_access) => NEEDS_PROTOCOL_10,
            Change::Unit(_) if !rules.is_some_and(|r| r.has_references) => NEEDS_PROTOCOL_11,
            _ => "",
        };
        if !needs.is_empty() {
            let message = format!("{needs}, and the chain uses {}", self.protocol);
            return Err(Failure::new(Exit::Refused, "unsupported_protocol", message)
                .help("approve it with `tintype tx upgrade` first"));
        }
        let what = match change {
            _ if self.can_name_validators() => return Ok(()),
            Change::Validator(change) if change.replaces.is_some() => "replacing a validator",
            Change::Validator(change) if change.name.is_some() => "naming a validator",
            _ => return Ok(()),
        };
        let in_force = self.protocol;
        let message = format!("{what} needs protocol 8, and the chain uses {in_force}");
        Err(Failure::new(Exit::Refused, "unsupported_protocol", message).help(
            "approve it with `tintype tx upgrade` first, or use `add` without --name, and `remove`",
        ))
    }
}

/// The names of the validators in an answer, which the checker has verified.
pub fn validator_names(
    context: &Context,
    client: &Client,
    checker: &ProofChecker<'_>,
    answer: &api::Validators,
) -> Result<ValidatorNames> {
    let genesis = context.dir.genesis().ok();
    Records::of(checker, client, &answer.state_proof)?.names(genesis.as_ref(), checker, answer)
}

/// The validators of the latest block and the next two. They are the node's word.
pub fn validator_sets(client: &Client) -> Result<ValidatorSets> {
    let answer: api::Validators = client.get(paths::VALIDATORS)?;
    let checker = ProofChecker::for_hints(client);
    only_entry(&checker, client, &answer.state_proof)
}

/// An entry of which each state has one.
fn only_entry<E: Entry<Name = ()>>(
    checker: &ProofChecker<'_>,
    client: &Client,
    proof: &api::StateProof,
) -> Result<E> {
    let kind = Prefix::of(&E::key(&()).place(), 8);
    let entry = get_entries(checker, client, proof, kind)?.pop();
    let missing = || checker.invalid_answer("the state lacks its validators or parameters");
    Ok(entry.ok_or_else(missing)?.1)
}

/// The [`reserved`] records of a state.
struct Records(BTreeMap<Key, Record>);

impl Records {
    fn of(checker: &ProofChecker<'_>, client: &Client, proof: &api::StateProof) -> Result<Self> {
        let rules = proof
            .header
            .as_ref()
            .map(|h| Rules::for_client(h.protocol_version));
        let all = match rules {
            Some(Ok(rules)) if rules.names_validators => {
                get_entries(checker, client, proof, reserved::subtree())?
            }
            _ => Vec::new(),
        };
        Ok(Self(all.into_iter().collect()))
    }

    fn get<R: ReservedRecord>(&self, checker: &ProofChecker<'_>, name: &R::Name) -> Result<R> {
        R::of_record(name, self.0.get(&R::key(name)))
            .map_err(|why| checker.invalid_answer(&why.to_string()).into())
    }

    fn names(
        &self,
        genesis: Option<&Genesis>,
        checker: &ProofChecker<'_>,
        answer: &api::Validators,
    ) -> Result<ValidatorNames> {
        let listed = || answer.validators.iter();
        let first = match genesis {
            Some(genesis) => ValidatorNames::of_genesis(genesis),
            // An answer that is called verified must have no name on the node's word.
            None if checker.has_trust() => ValidatorNames::default(),
            None => listed()
                .filter_map(|v| Some((v.address, v.name.clone()?)))
                .collect(),
        };
        let set = listed().map(|v| Validator::new(v.public_key, v.power));
        let set = ValidatorSet::new(set.collect())
            .map_err(|why| checker.invalid_answer(&why.to_string()))?;
        Ok(first.with(&self.get::<GivenNames>(checker, &())?, &set))
    }
}
