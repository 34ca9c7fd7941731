//! Accounts, spaces, records, validators and parameters, at the latest or a given height, with proofs.

use super::{
    Api,
    error::{ApiError, ApiResult},
    extract::{self, Path, Query, StateQuery, shortened},
    types::{self, StateProof},
};
use crate::handle::{Backend, BlockName, ReadError};
use axum::{Json, extract::State, http::Uri};
use ledger::{
    block::CertifiedHeader,
    codec,
    genesis::{Genesis, Parameters},
    hash::Address,
    state::{
        StateView,
        entries::{self, Key},
    },
    text::{self, IdentityError},
    units::Height,
};

/// Longest name in a path, in bytes. The chain's own limits can be lower.
const NAME_BYTES_MAX: usize = 256;

pub(super) fn state_at(node: &dyn Backend, at: StateQuery) -> Result<StateView, ApiError> {
    Ok(node.state(at.height)?)
}

/// The certified header of a height, if the node has it.
fn certified(node: &dyn Backend, height: Height) -> Option<CertifiedHeader> {
    let head = node.head();
    if let Some(head) = head.filter(|head| head.header.height == height) {
        return Some(head);
    }
    let name = BlockName::Height(height);
    let certified = |header, certificate| CertifiedHeader {
        header,
        certificate,
    };
    match node.block(&name) {
        Ok(committed) => Some(certified(committed.block.header, committed.certificate)),
        // A node that follows only some spaces has headers without blocks.
        Err(_) => {
            let block = node.light_block(&name).ok()?;
            Some(certified(block.header, block.certificate))
        }
    }
}

/// Describes `state` as the source of an answer about `key`, with a proof of that entry if the client wants one.
pub(super) fn state_proof(
    node: &dyn Backend,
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
    node: &dyn Backend,
    state: &StateView,
    proof: Option<Vec<u8>>,
) -> StateProof {
    let (height, state_root) = (state.height(), state.root());
    let certified = certified(node, height);
    let is_certified = |c: &CertifiedHeader| c.header.state_root == state_root;
    let verified = height == Height::GENESIS || certified.as_ref().is_some_and(is_certified);
    let mut state_proof = StateProof {
        height,
        state_root,
        verified,
        proof: None,
        header: None,
        certificate: None,
    };
    if let Some(proof) = proof {
        state_proof.proof = Some(hex::encode(proof));
        if let Some(certified) = certified {
            state_proof.header = Some(certified.header);
            state_proof.certificate = Some(certified.certificate);
        }
    }
    state_proof
}

/// Returns the entry, or the error `not_found`. If the client wants proofs, the error carries the proof of absence.
pub(super) fn found_or_error<T>(
    found: Option<T>,
    what: impl FnOnce() -> String,
    help: &str,
    state_proof: &StateProof,
    at: StateQuery,
) -> Result<T, ApiError> {
    found.ok_or_else(|| {
        let message = format!("there is no {} at height {}", what(), state_proof.height);
        let error = ApiError::not_found(message, help);
        if at.proof {
            error.with_absence(state_proof.clone())
        } else {
            error
        }
    })
}

#[utoipa::path(get, path = types::paths::ACCOUNT, tag = "state", summary = "Show an account",
    params(("address" = String, Path, description = "The address, as `tt1...` or in hex. For an account or validator of the genesis, its first 8 or more digits are enough", pattern = "^((0[xX])?[0-9a-fA-F]{8,64}|[tT]{2}1[0-9a-zA-Z]{58})$"), StateQuery),
    responses(
        (status = 200, description = "The account", body = types::Account),
        (status = "4XX", description = "The request is invalid, nothing was found, or the node no longer keeps it", body = types::ErrorDocument),
    ))]
pub(super) async fn account(
    State(api): State<Api>,
    Path(name): Path,
    Query(at): Query<StateQuery>,
) -> ApiResult<types::Account> {
    api.read(move |node| {
        let address = address(node.genesis(), &name)?;
        let state = state_at(node, at)?;
        let state_proof = state_proof(node, &state, &Key::Account(address), at)?;
        let account = found_or_error(
            state.entry::<entries::Account>(&address)?,
            || format!("account {}", address.to_bech32()),
            "check the address; an account exists once something was transferred to it",
            &state_proof,
            at,
        )?;
        let mut known = node.genesis().accounts.iter();
        let name = known.find(|a| a.address == address).map(|a| a.name.clone());
        Ok(Json(types::Account {
            next_nonce: node.next_nonce(&address).max(account.nonce),
            account: types::ListedAccount::new(name, address, &account),
            state_proof,
        }))
    })
    .await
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
    let mut matches: Vec<Address> = accounts
        .chain(validators)
        .filter(|address| address.to_string().starts_with(&digits))
        .collect();
    matches.sort_unstable();
    matches.dedup();
    match matches.as_slice() {
        [one] => Ok(*one),
        [] => Err(ApiError::not_found(
            format!("no account of the genesis starts with {digits}"),
            "give all 64 digits of the address",
        )),
        _ => Err(ReadError::Ambiguous(digits).into()),
    }
}

#[utoipa::path(get, path = types::paths::RECORD, tag = "state", summary = "Show a record",
    params(("space" = String, Path, description = "Name of the space", min_length = 1, max_length = 64),
        ("key" = String, Path, description = "Key of the record: any bytes, percent-encoded"), StateQuery),
    responses(
        (status = 200, description = "The record", body = types::Record),
        (status = "4XX", description = "The request is invalid, nothing was found, or the node no longer keeps it", body = types::ErrorDocument),
    ))]
pub(super) async fn record(
    State(api): State<Api>,
    uri: Uri,
    Query(at): Query<StateQuery>,
) -> ApiResult<types::Record> {
    let space = space_name(extract::segment(&uri, 2))?;
    let key = record_key(extract::segment(&uri, 4))?;
    api.read(move |node| {
        let state = state_at(node, at)?;
        let name = (space, key);
        let place = <entries::Record as entries::Entry>::key(&name);
        let state_proof = state_proof(node, &state, &place, at)?;
        let found = state.entry::<entries::Record>(&name)?;
        let (space, key) = name;
        let readable = String::from_utf8_lossy(&key);
        let record = found_or_error(
            found,
            || format!("record {:?} in space {space:?}", shortened(&readable)),
            "check the space and the key; the key must be percent-encoded in the path",
            &state_proof,
            at,
        )?;
        Ok(Json(types::Record {
            space,
            record: types::SpaceRecord::new(&key, record),
            state_proof,
        }))
    })
    .await
}

pub(super) fn record_key(key: Vec<u8>) -> Result<Vec<u8>, ApiError> {
    if (1..=NAME_BYTES_MAX).contains(&key.len()) {
        return Ok(key);
    }
    let message = format!("a record's key must have 1 to {NAME_BYTES_MAX} bytes");
    Err(ApiError::bad_request(
        message,
        "percent-encode the key in the path",
    ))
}

pub(super) fn space_name(bytes: Vec<u8>) -> Result<String, ApiError> {
    let fits = (1..=NAME_BYTES_MAX).contains(&bytes.len());
    let name = String::from_utf8(bytes).ok().filter(|_| fits);
    name.ok_or_else(|| {
        let message = "the name of the space is empty, too long or not UTF-8";
        ApiError::bad_request(message, "give the percent-encoded name of a space")
    })
}

#[utoipa::path(get, path = types::paths::SPACE, tag = "state", summary = "Show a space",
    params(("space" = String, Path, description = "Name of the space", min_length = 1, max_length = 64), StateQuery),
    responses(
        (status = 200, description = "The space", body = types::Space),
        (status = "4XX", description = "The request is invalid, nothing was found, or the node no longer keeps it", body = types::ErrorDocument),
    ))]
pub(super) async fn space(
    State(api): State<Api>,
    uri: Uri,
    Query(at): Query<StateQuery>,
) -> ApiResult<types::Space> {
    let name = space_name(extract::segment(&uri, 2))?;
    api.read(move |node| {
        let state = state_at(node, at)?;
        let state_proof = state_proof(node, &state, &Key::Space(name.clone()), at)?;
        let space = found_or_error(
            state.entry::<entries::Space>(&name)?,
            || format!("space {name:?}"),
            "check the name, and whether the space was created after that height",
            &state_proof,
            at,
        )?;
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
    })
    .await
}

#[utoipa::path(get, path = types::paths::VALIDATORS, tag = "state", summary = "List the validators", params(StateQuery), responses(
    (status = 200, description = "The validators that vote on the block of this height", body = types::Validators),
    (status = "4XX", description = "The request is invalid, or the node does not keep this state", body = types::ErrorDocument),
))]
pub(super) async fn validators(
    State(api): State<Api>,
    Query(at): Query<StateQuery>,
) -> ApiResult<types::Validators> {
    api.read(move |node| {
        let state = state_at(node, at)?;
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
    })
    .await
}

#[utoipa::path(get, path = types::paths::PARAMETERS, tag = "state", summary = "Show the chain's parameters", params(StateQuery), responses(
    (status = 200, description = "The chain's parameters after the block of this height", body = types::ChainParameters),
    (status = "4XX", description = "The request is invalid, or the node does not keep this state", body = types::ErrorDocument),
))]
pub(super) async fn parameters(
    State(api): State<Api>,
    Query(at): Query<StateQuery>,
) -> ApiResult<types::ChainParameters> {
    api.read(move |node| {
        let state = state_at(node, at)?;
        let parameters = state.entry::<Parameters>(&())?;
        Ok(Json(types::ChainParameters {
            parameters: parameters.ok_or_else(|| missing("parameters"))?,
            state_proof: state_proof(node, &state, &Key::Parameters, at)?,
        }))
    })
    .await
}

/// An error for an entry that every valid state has.
fn missing(what: &str) -> ApiError {
    ApiError::internal(format!("the state has no {what}"))
}
