//! Accounts, spaces, records, validators and parameters, at the latest or a given height, with proofs.

use super::{
    error::{ApiError, ApiResult, Json},
    extract::{self, Call, StateQuery, shortened},
    types::{self, Reference, StateProof},
};
use crate::handle::{BlockName, NodeView, ReadError};
use ledger::{
    block::CertifiedHeader,
    codec,
    genesis::{Genesis, Parameters},
    hash::Address,
    state::{
        StateView,
        entries::{self, Entry, Key},
    },
    text::{self, IdentityError},
    units::Height,
};

/// The certified header of a height, if the node has it.
fn certified(node: &dyn NodeView, height: Height) -> Option<CertifiedHeader> {
    let head = node.head();
    if let Some(head) = head.filter(|head| head.header.height == height) {
        return Some(head);
    }
    let name = BlockName::Height(height);
    let certified = |header, certificate| CertifiedHeader {
        header,
        certificate,
    };
    match node.chain().and_then(|chain| chain.block(&name)) {
        Ok(committed) => Some(certified(committed.block.header, committed.certificate)),
        // A node that follows only some spaces has headers without blocks.
        Err(_) => {
            let block = node.light_block(&name).ok()?;
            Some(certified(block.header, block.certificate))
        }
    }
}

/// Describes `state` as the source of an answer about `key`, with a proof of that entry if the client wants one.
fn state_proof(
    node: &dyn NodeView,
    state: &StateView,
    key: &Key,
    at: StateQuery,
) -> Result<StateProof, ApiError> {
    let prove = || state.tree().prove(&key.place());
    let proof = at.proof.then(prove).transpose()?;
    let proof = proof.map(|proof| codec::encode(&proof));
    Ok(state_proof_with(node, state, proof))
}

/// Describes `state` as the source of an answer. `proof` is the encoded proof, if the client wants one.
pub(super) fn state_proof_with(
    node: &dyn NodeView,
    state: &StateView,
    proof: Option<Vec<u8>>,
) -> StateProof {
    let height = state.height();
    let state_root = state.root();
    let certified = certified(node, height);
    let is_certified = |c: &CertifiedHeader| c.header.state_root == state_root;
    let has_certificate = height == Height::GENESIS || certified.as_ref().is_some_and(is_certified);
    let mut state_proof = StateProof {
        height,
        state_root,
        verified: has_certificate && proof.is_some(),
        certified: proof.is_none().then_some(has_certificate),
        proof: None,
        header: None,
        certificate: None,
    };
    if let Some(proof) = proof {
        state_proof.proof = Some(const_hex::encode(proof));
        if let Some(certified) = certified {
            state_proof.header = Some(certified.header);
            state_proof.certificate = Some(certified.certificate);
        }
    }
    state_proof
}

/// Returns an entry with its state, or the error `not_found`. If the client wants proofs, the error carries the proof of absence.
pub(super) fn existing<E: Entry>(
    node: &dyn NodeView,
    at: StateQuery,
    name: &E::Name,
    what: &dyn Fn() -> String,
    help: &str,
) -> Result<(E, StateView, StateProof), ApiError> {
    let state = node.state(at.height)?;
    let state_proof = state_proof(node, &state, &E::key(name), at)?;
    if let Some(entry) = state.entry(name)? {
        return Ok((entry, state, state_proof));
    }
    let message = format!("there is no {} at height {}", what(), state_proof.height);
    let error = match E::key(name) {
        Key::Record { space, key } if Reference::is_stored_at(&space, &key) => {
            ApiError::not_found(message, Reference::ABSENCE_HELP)
        }
        _ => ApiError::not_found(message, help),
    };
    Err(if at.proof {
        error.with_absence(state_proof)
    } else {
        error
    })
}

pub(super) const NO_SPACE_HELP: &str =
    "check the name, and whether the space was created after that height";

#[utoipa::path(get, path = types::paths::ACCOUNT, tag = "state", summary = "Show an account",
    params(("address" = String, Path, description = "The address, as `tt1...` or in hex. For an account or validator of the genesis, its first 8 or more digits are enough", pattern = "^((0[xX])?[0-9a-fA-F]{8,64}|[tT]{2}1[0-9a-zA-Z]{58})$"), StateQuery),
    responses(
        (status = 200, description = "The account", body = types::Account),
        (status = "4XX", description = "The request is invalid, nothing was found, or the node no longer keeps it", body = types::ErrorDocument),
    ))]
pub(super) fn account(node: &dyn NodeView, call: &Call) -> ApiResult<types::Account> {
    let (name, at) = call.named()?;
    let address = address(node.genesis(), name)?;
    let what = || format!("account {}", address.to_bech32());
    let help = "check the address; an account exists once something was transferred to it";
    let (account, _, state_proof) = existing::<entries::Account>(node, at, &address, &what, help)?;
    let mut known = node.genesis().accounts.iter();
    let name = known.find(|a| a.address == address).map(|a| a.name.clone());
    Ok(Json(types::Account {
        next_nonce: node.next_nonce(&address).max(account.nonce),
        account: types::ListedAccount::new(name, address, &account),
        state_proof,
    }))
}

/// Reads an address in any form. A prefix of its hex digits is looked up in the genesis only, because the state cannot be searched by prefix.
pub(super) fn address(genesis: &Genesis, name: &str) -> Result<Address, ApiError> {
    let wrong = |why: IdentityError| {
        let help = "give an address as tt1... or as 64 hex digits";
        ApiError::bad_request(format!("invalid address: {why}"), help)
    };
    let digits = match text::parse_address(name) {
        Ok(bytes) => return Ok(Address(bytes)),
        Err(why) => extract::hex_prefix(name).map_err(|_| wrong(why))?,
    };
    let accounts = genesis.accounts.iter().map(|a| a.address);
    let validators = genesis.validators.iter().map(|v| v.public_key.address());
    let all = accounts.chain(validators);
    let matches = Vec::from_iter(all.filter(|address| address.to_string().starts_with(&digits)));
    match matches.first() {
        Some(one) if matches.iter().all(|other| other == one) => Ok(*one),
        Some(_) => Err(ReadError::Ambiguous(digits).into()),
        None => Err(ApiError::not_found(
            format!("no account of the genesis starts with {digits}"),
            "give all 64 digits of the address",
        )),
    }
}

#[utoipa::path(get, path = types::paths::RECORD, tag = "state", summary = "Show a record",
    params(("space" = String, Path, description = "Name of the space", min_length = 1, max_length = 64),
        ("key" = String, Path, description = "Key of the record: any bytes, percent-encoded"), StateQuery),
    responses(
        (status = 200, description = "The record", body = types::Record),
        (status = "4XX", description = "The request is invalid, nothing was found, or the node no longer keeps it", body = types::ErrorDocument),
    ))]
pub(super) fn record(node: &dyn NodeView, call: &Call) -> ApiResult<types::Record> {
    let (space, at) = call.in_space()?;
    let name = (space, call.record_key()?);
    let readable = String::from_utf8_lossy(&name.1);
    let what = || format!("record {:?} in space {:?}", shortened(&readable), name.0);
    let help = "check the space and the key; in a URL, the key must be percent-encoded";
    let (record, _, state_proof) = existing::<entries::Record>(node, at, &name, &what, help)?;
    let (space, key) = name;
    Ok(Json(types::Record {
        space,
        record: types::SpaceRecord::new(&key, record),
        state_proof,
    }))
}

#[utoipa::path(get, path = types::paths::SPACE, tag = "state", summary = "Show a space",
    params(("space" = String, Path, description = "Name of the space", min_length = 1, max_length = 64), StateQuery),
    responses(
        (status = 200, description = "The space", body = types::Space),
        (status = "4XX", description = "The request is invalid, nothing was found, or the node no longer keeps it", body = types::ErrorDocument),
    ))]
pub(super) fn space(node: &dyn NodeView, call: &Call) -> ApiResult<types::Space> {
    let (name, at) = call.in_space()?;
    let what = || format!("space {name:?}");
    let (space, state, state_proof) =
        existing::<entries::Space>(node, at, &name, &what, NO_SPACE_HELP)?;
    let subtree = state.tree().subtree(&Key::space_subtree(&name))?;
    let totals = subtree.as_ref().map(|s| s.totals()).unwrap_or_default();
    Ok(Json(types::Space {
        space: name,
        summary: types::SpaceSummary::new(&space, totals.entries),
        deposit: space.deposit,
        bytes: totals.bytes,
        records_root: subtree.map(|s| s.hash()),
        state_proof,
    }))
}

#[utoipa::path(get, path = types::paths::VALIDATORS, tag = "state", summary = "List the validators", params(StateQuery), responses(
    (status = 200, description = "The validators that vote on the block of this height", body = types::Validators),
    (status = "4XX", description = "The request is invalid, or the node does not keep this state", body = types::ErrorDocument),
))]
pub(super) fn validators(node: &dyn NodeView, call: &Call) -> ApiResult<types::Validators> {
    let at: StateQuery = call.query()?;
    let state = node.state(at.height)?;
    let sets = state.entry::<entries::ValidatorSets>(&())?;
    let set = &sets.ok_or_else(|| missing("validators"))?.current;
    let names = state.validator_names(node.genesis())?;
    let validators = set.iter().map(|validator| types::Validator {
        name: names.get(&validator.address).map(str::to_owned),
        address: validator.address,
        public_key: validator.public_key,
        power: validator.power,
    });
    Ok(Json(types::Validators {
        validators: validators.collect(),
        total_power: set.total(),
        state_proof: state_proof(node, &state, &Key::Validators, at)?,
    }))
}

#[utoipa::path(get, path = types::paths::PARAMETERS, tag = "state", summary = "Show the chain's parameters", params(StateQuery), responses(
    (status = 200, description = "The chain's parameters after the block of this height", body = types::ChainParameters),
    (status = "4XX", description = "The request is invalid, or the node does not keep this state", body = types::ErrorDocument),
))]
pub(super) fn parameters(node: &dyn NodeView, call: &Call) -> ApiResult<types::ChainParameters> {
    let at: StateQuery = call.query()?;
    let state = node.state(at.height)?;
    let parameters = state.entry::<Parameters>(&())?;
    Ok(Json(types::ChainParameters {
        parameters: parameters.ok_or_else(|| missing("parameters"))?,
        state_proof: state_proof(node, &state, &Key::Parameters, at)?,
    }))
}

/// An error for an entry that every valid state has.
fn missing(what: &str) -> ApiError {
    ApiError::internal(format!("the state has no {what}"))
}
