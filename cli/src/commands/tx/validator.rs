//! `tintype tx validator add|remove|replace`: turns the arguments into a change of the validators.
//!
//! All operators must arrive at the same change, so names and defaults come from the chain.

use crate::{
    failure::{Exit, Failure, Result},
    governance::{
        changes::{Change, ChangeState},
        validator_name::{default_name, name_holder, parse_name},
    },
    names::typed::TypedIdentities,
    output::Output,
};
use clap::{Args, Subcommand};
use ledger::{
    hash::Address,
    keys::PublicKey,
    text::{Identity, secrets::concealed},
    units::Power,
    validator_change::{ValidatorChange, ValidatorChangeError, is_validator_name},
};

#[derive(Clone, Debug, Subcommand)]
pub enum ValidatorCommand {
    /// Add a validator, or change its voting power or name
    #[command(after_help = "\
Examples:
  tintype tx validator add ttpub1... --name lisbon
  tintype tx validator add lisbon --power 2
  tintype tx validator add node4             # in a testnet")]
    Add {
        /// Public key or name of a node, or the name or address of a validator
        validator: String,
        /// Name under which all nodes show it [default: that of the node]
        #[arg(long, value_parser = parse_name)]
        name: Option<String>,
        /// Voting power [default: 1; with --name, a validator keeps its own]
        #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
        power: Option<u64>,
    },
    /// Remove a validator, and its key from the members
    Remove {
        /// Name, address or public key
        validator: String,
        #[command(flatten)]
        membership: MembershipArgs,
    },
    /// Replace a validator or its key in one step, and remove the old key from the members
    #[command(after_help = "\
Examples:
  tintype tx validator replace bern ttpub1...                # a new key for bern
  tintype tx validator replace bern ttpub1... --name lisbon  # a new member
  tintype tx validator replace bern ttpub1... --dry-run")]
    Replace {
        /// Name, address or public key of the validator that leaves
        old: String,
        /// Public key or name of the node that takes its place
        new_key: String,
        /// Name of the new validator [default: that of the old one]
        #[arg(long, value_parser = parse_name)]
        name: Option<String>,
        /// Voting power [default: that of the old one]
        #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
        power: Option<u64>,
        #[command(flatten)]
        membership: MembershipArgs,
    },
}

#[derive(Clone, Copy, Debug, Default, Args)]
pub struct MembershipArgs {
    /// If the old key is a member, let it stay one, so that it can still read a private chain
    #[arg(long, overrides_with = "remove_member")]
    pub keep_member: bool,
    /// Also approve the removal of the old key from the members. This is the default, but a command without a node cannot see who is a member
    #[arg(long)]
    pub remove_member: bool,
}

impl ValidatorCommand {
    pub fn membership(&self) -> MembershipArgs {
        match self {
            Self::Remove { membership, .. } | Self::Replace { membership, .. } => *membership,
            Self::Add { .. } => MembershipArgs::default(),
        }
    }

    /// The member that the arguments name as the validator to leave, if it has left already.
    pub fn former_member(
        &self,
        state: &ChangeState,
        typed: &TypedIdentities<'_>,
    ) -> Option<PublicKey> {
        let (Self::Remove { validator: old, .. } | Self::Replace { old, .. }) = self else {
            return None;
        };
        let given = typed.names.node_key(old);
        let given = given.or_else(|| typed.names.public_key(old).ok());
        let is_meant = |key: &PublicKey| {
            let (address, removal) = (key.address(), Change::remove_member(*key));
            let name = state.validator_names.get(&address);
            // The name of a follower, typed by mistake, must not cut that follower off.
            let was_validator = name.is_some()
                || state.sets.current.get(&address).is_some()
                || !state.approvers(&removal).is_empty();
            let is_named = given == Some(*key)
                || name == Some(old)
                || matches!(Identity::parse(old), Ok(Identity::Address(typed)) if typed == address.0);
            was_validator && is_named && state.latest().get(&address).is_none()
        };
        state.members.keys.iter().copied().find(is_meant)
    }

    /// The change that the arguments mean on this chain. Warns of open changes that it rivals.
    pub fn change(
        &self,
        state: &ChangeState,
        typed: &mut TypedIdentities<'_>,
        out: Output,
    ) -> Result<ValidatorChange> {
        let (mut change, default_name) = match self {
            Self::Remove { validator, .. } => {
                let key = present_key(validator, state, typed)?;
                return Ok(ValidatorChange::of_power(key, Power(0)));
            }
            Self::Add {
                validator,
                name,
                power,
            } => {
                let key = future_key(validator, state, typed)?;
                let own = state.latest().get(&key.address()).map(|v| v.power);
                let power = power.map(Power).or(own.filter(|_| name.is_some()));
                let mut change = ValidatorChange::of_power(key, power.unwrap_or(Power(1)));
                change.name.clone_from(name);
                let is_node = typed.names.is_node(validator);
                let default = is_node.then(|| default_name(validator, &key, state));
                (change, default.flatten())
            }
            Self::Replace {
                old,
                new_key,
                name,
                power,
                ..
            } => {
                let old = present_key(old, state, typed)?;
                let public_key = future_key(new_key, state, typed)?;
                let own = power_to_pass_on(&old, &public_key, state)?;
                let change = ValidatorChange {
                    public_key,
                    power: power.map_or(own, Power),
                    name: name.clone(),
                    replaces: Some(old),
                };
                let default = state.validator_names.get(&old.address());
                (change, default.map(str::to_owned))
            }
        };
        let rivals = open_for(&change.public_key, state);
        if change.name.is_none() {
            change.name = agreed_name(&change, default_name, &rivals);
        }
        check_name(&change, state)?;
        for rival in rivals.into_iter().filter(|rival| *rival != change) {
            let command = state.command(&Change::Validator(rival));
            out.note(&format!(
                "warning: approvals of another change for this key do not count for this one: {command}"
            ));
        }
        Ok(change)
    }

    /// The change that the arguments mean without a node, which could say who has a name.
    pub fn change_offline(&self, typed: &mut TypedIdentities<'_>) -> Result<ValidatorChange> {
        let incomplete = || {
            Failure::usage("without a node, give validators as public keys, and --power")
                .help("use the command that `tintype query changes` prints")
        };
        let mut key = |text: &str| match Identity::parse(text) {
            Ok(Identity::PublicKey(_) | Identity::Bare(_)) => typed.validator_key(text),
            _ => Err(incomplete()),
        };
        let (new, name, power, old) = match self {
            Self::Remove { validator, .. } => (validator, &None, &Some(0), None),
            Self::Add {
                validator,
                name,
                power,
            } => (validator, name, power, None),
            Self::Replace {
                old,
                new_key,
                name,
                power,
                ..
            } => (new_key, name, power, Some(key(old)?)),
        };
        Ok(ValidatorChange {
            public_key: key(new)?,
            power: Power(power.ok_or_else(incomplete)?),
            name: name.clone(),
            replaces: old,
        })
    }
}

fn check_name(change: &ValidatorChange, state: &ChangeState) -> Result {
    let Some(name) = &change.name else {
        return Ok(());
    };
    if !is_validator_name(name) {
        let message = format!(
            "cannot keep the name {name:?}: {}",
            ValidatorChangeError::Name
        );
        return Err(Failure::usage(message).help("choose one with --name"));
    }
    match name_holder(name, &change.public_key, state) {
        Some(holder) if Some(holder) != change.replaces => {
            let message = format!("the validator {} is named {name}", holder.to_bech32());
            Err(Failure::failed("exists", message).help(
                "choose another --name; `tintype tx validator replace` passes a name to a new key",
            ))
        }
        _ => Ok(()),
    }
}

fn open_for(key: &PublicKey, state: &ChangeState) -> Vec<ValidatorChange> {
    let possible = state.open.iter().filter(|o| state.is_possible(&o.change));
    let for_key = possible.filter_map(|open| match &open.change {
        Change::Validator(change) if change.public_key == *key => Some(change.clone()),
        _ => None,
    });
    for_key.collect()
}

/// The name for an operator who gave none. If others have begun to approve the same key and power,
/// it is theirs: one host can know a node by a name, and another only by its key.
fn agreed_name(
    change: &ValidatorChange,
    default: Option<String>,
    open: &[ValidatorChange],
) -> Option<String> {
    let is_alike = |o: &&ValidatorChange| (o.power, o.replaces) == (change.power, change.replaces);
    match Vec::from_iter(open.iter().filter(is_alike)).as_slice() {
        [only] => only.name.clone(),
        _ => default,
    }
}

/// The power of `old`, if `new` can replace it.
fn power_to_pass_on(old: &PublicKey, new: &PublicKey, state: &ChangeState) -> Result<Power> {
    let power = |key: &PublicKey| state.latest().get(&key.address()).map(|v| v.power);
    let (code, message) = match (power(old).filter(|_| old != new), power(new)) {
        (Some(power), None) => return Ok(power),
        (None, Some(_)) => (
            "nothing_to_change",
            format!("{} has this key already", state.names.show_key(new)),
        ),
        (None, None) => (
            "not_found",
            format!("{} is not a validator", old.to_bech32()),
        ),
        (Some(_), Some(_)) => (
            "unsound_change",
            format!(
                "the new key is that of the validator {}",
                state.names.show_key(new)
            ),
        ),
    };
    Err(Failure::new(Exit::Refused, code, message)
        .help("list the validators with `tintype query validators`"))
}

/// The key of a validator that is to leave. It can be any, even one that no node could have.
fn present_key(text: &str, state: &ChangeState, typed: &TypedIdentities<'_>) -> Result<PublicKey> {
    let local = typed.names.node_key(text);
    let is_validator = |key: &PublicKey| state.latest().get(&key.address()).is_some();
    match (local, known_key(text, state, typed)?) {
        (Some(local), Some(named)) if local != named && !is_validator(&local) => {
            let message = format!("the validator {text} has another key than the node {text}");
            let help = format!("give its key, {}", named.to_bech32());
            Err(Failure::usage(message).help(help))
        }
        (Some(key), _) | (None, Some(key)) => Ok(key),
        (None, None) => typed.names.public_key(text).map_err(|failure| {
            let all: Vec<Address> = state.latest().iter().map(|v| v.address).collect();
            let help = format!("the validators are {}", state.names.list(&all));
            let message = format!("{} is not a validator", concealed(text));
            let has_left = state.validator_names.iter().any(|(_, name)| name == text);
            match &*failure.code {
                "not_found" if has_left => {
                    Failure::new(Exit::Refused, "nothing_to_change", message).help(help)
                }
                "not_found" => Failure::not_found(message).help(help),
                _ => failure,
            }
        }),
    }
}

/// The key that is to vote.
fn future_key(
    text: &str,
    state: &ChangeState,
    typed: &mut TypedIdentities<'_>,
) -> Result<PublicKey> {
    if let Some(key) = typed.names.node_key(text) {
        return Ok(key);
    }
    match known_key(text, state, typed)? {
        Some(key) => Ok(key),
        None => typed
            .validator_key(text)
            .map_err(|failure| match &*failure.code {
                "not_found" => {
                    let message = format!("no local node or validator is named {:?}", concealed(text));
                    Failure::not_found(message)
                        .help("give the public key that `tintype keys show` prints on its host; what a remote says of its key is not trusted")
                }
                _ => failure,
            }),
    }
}

/// The key that the chain has for a name, an address, or the first characters of an address.
fn known_key(
    text: &str,
    state: &ChangeState,
    typed: &TypedIdentities<'_>,
) -> Result<Option<PublicKey>> {
    let sets = [state.latest(), &state.sets.current];
    let mut holders = sets.iter().filter_map(|set| {
        let holder = state.validator_names.holder(text, set)?;
        set.get(&holder).map(|v| v.public_key)
    });
    if let Some(key) = holders.next() {
        return Ok(Some(key));
    }
    // An address is the hash of its key, so whoever proposed a key cannot pass it off as another.
    let proposed = state.open.iter().filter_map(|open| match &open.change {
        Change::Validator(change) => Some(change.public_key),
        Change::Parameters(_) | Change::Fees(_) | Change::Unit(_) | Change::Network(_) => None,
    });
    let voting = sets.iter().flat_map(|set| set.iter().map(|v| v.public_key));
    typed.names.key_by_address(text, voting.chain(proposed))
}
