//! Compares operations with the chain before they are signed: which accounts they create, whether
//! bare hex is unknown or something else, whether an amount needs its unit, and whether the chain
//! would stop.
//!
//! The node's answers are not verified. A node that lies can only keep a slip from being noticed.

mod consent;
mod quorum;

pub use consent::{Consent, without_node};

use crate::{
    failure::{Exit, Failure, Result},
    names::{
        amounts::refuse_bare_amount,
        typed::{TypedIdentities, is_address, is_public_key, is_secret, unknown_hex},
    },
    nodes::context::Context,
};
use client::{Client, ProofChecker, api, get_unit, paths};
use ledger::{
    genesis::Parameters,
    hash::{Address, ChainId, Hash},
    keys::{PublicKey, SecretKey},
    meaning::{FieldValue, Meaning},
    transaction::{Operation, Transaction, TransactionError},
    units::{Height, Nonce, Power},
    untrusted::Untrusted,
};
use serde::Serialize;

pub struct Review<'a> {
    pub context: &'a Context,
    pub client: &'a Client,
    pub typed: &'a TypedIdentities<'a>,
    pub consent: Consent,
}

/// What a review found that does not forbid the operations.
#[derive(Debug, Default)]
pub struct Findings {
    pub new_accounts: Vec<Address>,
    /// The first address or key that was typed as hex, and that the chain does not know either.
    unknown_hex: Option<[u8; 32]>,
}

impl Findings {
    /// A JSON document with the further field `new_accounts`.
    pub fn beside<T: Serialize>(&self, answer: T) -> impl Serialize {
        #[derive(Serialize)]
        struct Document<'a, T> {
            #[serde(flatten)]
            answer: T,
            new_accounts: &'a [Address],
        }
        Document {
            answer,
            new_accounts: &self.new_accounts,
        }
    }
}

impl Review<'_> {
    /// Says which accounts the operations create, and refuses what needs the user's consent.
    pub fn run(&self, operations: &[Operation]) -> Result<Findings> {
        // Each recipient costs a request, so a list that is probably too long is measured first.
        let is_long = operations.len() > Parameters::default().operations_max as usize;
        if is_long {
            self.refuse_excess(operations)?;
        }
        let findings = self.inspect(operations)?;
        if !is_long && operations.len() > 1 && !findings.new_accounts.is_empty() {
            self.refuse_excess(operations)?;
        }
        for address in &findings.new_accounts {
            let name = self
                .typed
                .names
                .name_of(address)
                .map(|name| format!(" ({name})"));
            let address = address.to_bech32();
            let name = name.unwrap_or_default();
            self.context
                .out
                .note(&format!("this creates the account {address}{name}"));
        }
        Ok(findings)
    }

    fn inspect(&self, operations: &[Operation]) -> Result<Findings> {
        self.check_bare_amount()?;
        self.refuse_replaced_keys()?;
        let mut findings = Findings::default();
        let mut changes = Vec::new();
        for meaning in operations.iter().map(Operation::meaning) {
            for value in meaning.description().values() {
                self.inspect_field(value, &mut findings)?;
            }
            if let Meaning::ApproveValidator(change) = meaning {
                changes.extend(change.replaces.map(|old| (old.address(), Power(0))));
                changes.push((change.public_key.address(), change.power));
            }
        }
        if let Some(bytes) = findings.unknown_hex.filter(|_| !self.consent.new_address) {
            return Err(unknown_hex(&bytes));
        }
        if !changes.is_empty() && !self.consent.force {
            quorum::check(self, &changes)?;
        }
        Ok(findings)
    }

    fn inspect_field(&self, value: FieldValue<'_>, findings: &mut Findings) -> Result {
        let is_unchecked = |address: &Address| self.typed.is_unchecked(&address.0);
        match value {
            FieldValue::Recipient(to)
                if !findings.new_accounts.contains(&to) && self.is_new_address(&to)? =>
            {
                findings.new_accounts.push(to);
                if is_unchecked(&to) {
                    findings.unknown_hex.get_or_insert(to.0);
                }
            }
            FieldValue::Account(account)
                if is_unchecked(&account) && self.is_new_address(&account)? =>
            {
                findings.unknown_hex.get_or_insert(account.0);
            }
            FieldValue::Writers(writers) => {
                for writer in writers {
                    self.inspect_field(FieldValue::Account(*writer), findings)?;
                }
            }
            FieldValue::NewKey(key) if self.is_unconfirmed_key(&key)? => {
                findings.unknown_hex.get_or_insert(key.0);
            }
            _ => {}
        }
        Ok(())
    }

    fn check_bare_amount(&self) -> Result {
        let Some(amount) = self.typed.bare_amount().filter(|_| !self.consent.raw) else {
            return Ok(());
        };
        let unit = get_unit(&ProofChecker::for_hints(self.client), None)?;
        unit.map_or(Ok(()), |unit| refuse_bare_amount(amount, &unit))
    }

    /// Refuses a batch that exceeds the chain's limits, as the node would after the notes about
    /// accounts that it then never creates.
    fn refuse_excess(&self, operations: &[Operation]) -> Result {
        // The other operations have limits of their own.
        let limited = |operation: &Operation| {
            if operation.meaning().is_plain() {
                operation.clone()
            } else {
                Operation::TakeSnapshot
            }
        };
        // Only a signed transaction can be measured. This one stays here.
        let key = SecretKey::from_seed([1; 32]);
        let chain = ChainId::default();
        let draft = Transaction {
            chain,
            sender: key.public_key(),
            nonce: Nonce(0),
            last_valid: Height(0),
            operations: operations.iter().map(limited).collect(),
        };
        let limits = self
            .get::<api::ChainParameters>(paths::PARAMETERS)?
            .parameters;
        let draft = Untrusted::new(draft.sign(&key)).verify(&chain);
        let Err(why) = draft.and_then(|draft| draft.check_limits(&limits)) else {
            return Ok(());
        };
        let code = match why {
            TransactionError::TooLarge { .. } => "too_large",
            TransactionError::OperationCount { .. } => "operation_count",
            _ => "out_of_bounds",
        };
        Err(Failure::new(Exit::Refused, code, why.to_string())
            .help("split the batch, and keep names, keys and values within the chain's limits"))
    }

    /// Refuses a name that the genesis has for one key, and the chain for another one. Nobody may
    /// have the old key any more, or a thief.
    fn refuse_replaced_keys(&self) -> Result {
        let typed = &self.typed.genesis_validators;
        if typed.is_empty() {
            return Ok(());
        }
        for validator in self.get::<api::Validators>(paths::VALIDATORS)?.validators {
            if let Some((name, old)) = validator.name.and_then(|name| typed.get_key_value(&name))
                && *old != validator.address
            {
                let message = format!("the key that the genesis has for {name} was replaced");
                return Err(Failure::new(Exit::Usage, "invalid_address", message)
                    .help("give an address; `tintype query validators` shows the present ones"));
            }
        }
        Ok(())
    }

    fn is_new_address(&self, address: &Address) -> Result<bool> {
        if self.typed.is_unchecked(&address.0) {
            self.refuse_secret(address.0)?;
            let key = PublicKey(address.0);
            if self.has_account(&key.address())? {
                return Err(is_public_key("an account", key));
            }
        }
        if self.has_account(address)? {
            return Ok(false);
        }
        if self.typed.is_unchecked(&address.0) {
            self.refuse_hash(Hash(address.0))?;
        }
        Ok(true)
    }

    fn is_unconfirmed_key(&self, key: &PublicKey) -> Result<bool> {
        if !self.typed.is_unchecked(&key.0) {
            return Ok(false);
        }
        self.refuse_secret(key.0)?;
        if self.has_account(&key.address())? {
            return Ok(false);
        }
        let upgrade = self.get::<api::Upgrade>(paths::UPGRADE);
        let connected = upgrade.map(|upgrade| upgrade.connected).unwrap_or_default();
        if self.has_account(&Address(key.0))? || connected.contains(&Address(key.0)) {
            return Err(is_address("an account or a node"));
        }
        self.refuse_hash(Hash(key.0))?;
        let is_member = |answer: api::Members| answer.members.contains(key);
        Ok(!connected.contains(&key.address())
            && !self.get(api::paths::MEMBERS).is_ok_and(is_member))
    }

    /// Must come first, since the other checks send the bytes to the node.
    fn refuse_secret(&self, bytes: [u8; 32]) -> Result {
        if self.has_account(&SecretKey::from_seed(bytes).address())? {
            return Err(is_secret("an account"));
        }
        Ok(())
    }

    /// Refuses the hashes that commands print beside addresses.
    fn refuse_hash(&self, hash: Hash) -> Result {
        let exists = |path: String| self.get::<serde_json::Value>(&path).is_ok();
        let is_chain = |status: api::Status| status.chain_id.0 == hash.0;
        let what = if exists(paths::transaction(&hash)) {
            "the id of a transaction"
        } else if exists(paths::light(&hash)) {
            "the hash of a block"
        } else if self.get(paths::STATUS).is_ok_and(is_chain) {
            "the id of the chain"
        } else {
            return Ok(());
        };
        let message = format!("{hash} is {what}, not an address or a public key");
        Err(Failure::new(Exit::Usage, "invalid_address", message)
            .help("`tintype keys show NAME` prints both with a checksum"))
    }

    fn has_account(&self, address: &Address) -> Result<bool> {
        match self.get::<api::Account>(&paths::account(address)) {
            Err(failure) if failure.code == "not_found" => Ok(false),
            found => found.map(|_| true),
        }
    }

    fn get<T: serde::de::DeserializeOwned>(&self, path: &str) -> Result<T> {
        Ok(self.client.get(path)?)
    }
}
