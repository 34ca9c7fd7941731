//! Verifies saved answers about the state: an entry, its absence, a reference, or a picture.

use super::{
    CheckedAnswer, SavedAnswer,
    document::{read, unreadable},
    parts::{AbsentEntry, SavedHeader, absence_error},
};
use crate::{Answer, ProofChecker, Result, WaitingProof, api};
use ledger::{
    hash::Address,
    reference,
    state::entries::{self, Entry},
    text::shown::key_text,
    units::Height,
};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

impl SavedAnswer<'_> {
    pub(super) fn account(&self) -> Result<CheckedAnswer> {
        let address = self.answer::<api::Account>()?.account.address;
        self.entry::<api::Account>(&address, format!("account {address}"), |account| {
            json!({
                "address": address, "balance": account.balance, "nonce": account.nonce,
                "entries": account.entries, "deposit": account.deposit,
            })
        })
    }

    pub(super) fn space(&self) -> Result<CheckedAnswer> {
        let name = self.answer::<api::Space>()?.space;
        self.entry::<api::Space>(&name, format!("space {name:?}"), |space| {
            json!({
                "space": name, "owner": space.owner, "writers": space.writers,
                "changes": space.changes, "deposit": space.deposit,
            })
        })
    }

    pub(super) fn record(&self) -> Result<CheckedAnswer> {
        let api::Record { space, record, .. } = read(self.document)?;
        let name = (space, hex::decode(&record.key_hex).map_err(unreadable)?);
        let about = format!("record {:?} in space {:?}", record.key, name.0);
        self.entry::<api::Record>(&name, about, |record| {
            let mut proven = json!(api::SpaceRecord::new(&name.1, record.clone()));
            proven["space"] = json!(name.0);
            proven
        })
    }

    pub(super) fn validators(&self) -> Result<CheckedAnswer> {
        let mut checked = self.entry::<api::Validators>(&(), "the validators".into(), |sets| {
            let validators = Vec::from_iter(sets.current.iter());
            json!({"validators": validators, "total_power": sets.current.total()})
        })?;
        // The proof does not cover the names.
        for validator in checked.proven["validators"]
            .as_array_mut()
            .into_iter()
            .flatten()
        {
            validator["name"] = Value::Null;
        }
        Ok(checked)
    }

    pub(super) fn parameters(&self) -> Result<CheckedAnswer> {
        let about = "the parameters".into();
        self.entry::<api::ChainParameters>(&(), about, |entry| json!({"parameters": entry}))
    }

    /// The API's types require the node's counters, which a saved proof leaves out.
    fn answer<A: DeserializeOwned>(&self) -> Result<A> {
        let mut fields: Map<String, Value> = read(self.document)?;
        for name in ["next_nonce", "records", "bytes"] {
            fields.entry(name).or_insert(json!(0));
        }
        read(&fields.into())
    }

    /// `fields` describes the entry in the proof, with the names that the answer uses.
    fn entry<A: Answer + DeserializeOwned>(
        &self,
        name: &<A::Entry as Entry>::Name,
        about: String,
        fields: impl FnOnce(&A::Entry) -> Value,
    ) -> Result<CheckedAnswer> {
        let answer: A = self.answer()?;
        let state = answer.state_proof();
        let found = self
            .checker
            .verify_proof(state, |state, proof| state.entry::<A::Entry>(name, proof))?;
        let entry = found.as_ref().and_then(|found| found.value().as_ref());
        let entry = entry.ok_or_else(|| self.invalid("its proof shows no such entry"))?;
        let proven = fields(entry);
        if !answer.matches(name, entry) {
            self.require(&proven)?;
            return Err(self.invalid("it does not match its proof"));
        }
        Ok(CheckedAnswer {
            not_proven: A::NOT_PROVEN,
            ..self.in_state(state, about, proven)
        })
    }

    pub(super) fn reference(&self) -> Result<CheckedAnswer> {
        let part = self.part("record")?;
        let record = part.record()?;
        let other = || self.invalid("its record is not that of a reference");
        let found = api::Reference::of(read(part.document)?);
        let found = found
            .filter(|found| found.record.space == reference::SPACE)
            .ok_or_else(other)?;
        let (account, text) = found.record.record.key.split_once('/').ok_or_else(other)?;
        let account: Address = account.parse().map_err(|_| other())?;
        let mut proven = json!({
            "account": account, "reference": text, "id": found.id, "height": found.height,
            "paid": found.paid, "operations_hash": found.operations_hash,
        });
        let mut evidence = json!({"record": record.verified_fields()});
        if let Some(block) = self.applied_in(found.height)? {
            proven["time"] = json!(block.header.time);
            evidence["applied_in"] = json!(block);
        }
        self.require(&proven)?;
        Ok(CheckedAnswer {
            about: format!(
                "reference {text:?} of account {account}, applied at height {}",
                found.height
            ),
            proven,
            evidence,
            ..record
        })
    }

    /// The header of the block that applied a reference. A trusted later block does not prove it.
    fn applied_in(&self, height: Height) -> Result<Option<SavedHeader>> {
        let saved: Option<SavedHeader> = read(&self.document["applied_in"])?;
        let (Some(genesis), Some(mut saved)) = (self.genesis, saved) else {
            return Ok(None);
        };
        saved
            .trust_path
            .take_if(|path| path.chain_id != genesis.chain_id());
        let checker = ProofChecker::offline(genesis.clone());
        let checker = saved
            .trust_path
            .iter()
            .cloned()
            .fold(checker, ProofChecker::with_trust_path);
        checker.verify_certified(saved.certified())?;
        if saved.header.height != height {
            return Err(self.invalid("`applied_in` is not the block that applied it"));
        }
        Ok(Some(saved))
    }

    pub(super) fn absence(&self) -> Result<CheckedAnswer> {
        let (entry, state): (AbsentEntry, _) =
            (read(&self.document["absent"])?, read(self.document)?);
        let checker = self.checker;
        let about = match entry.clone() {
            AbsentEntry::Account { address } => {
                checker.verify_absent::<entries::Account>(&state, &address)?;
                format!("account {address}, which does not exist")
            }
            AbsentEntry::Space { space } => {
                checker.verify_absent::<entries::Space>(&state, &space)?;
                format!("space {space:?}, which does not exist")
            }
            AbsentEntry::Record { space, key_hex } => {
                let name = (space, hex::decode(&key_hex).map_err(unreadable)?);
                checker.verify_absent::<entries::Record>(&state, &name)?;
                let key = key_text(&String::from_utf8_lossy(&name.1), &key_hex);
                format!("record {key:?} in space {:?}, which does not exist", name.0)
            }
            AbsentEntry::Reference {
                account,
                reference: text,
            } => {
                let name = (
                    reference::SPACE.into(),
                    reference::record_key(&account, &text).into(),
                );
                checker.verify_absent::<entries::Record>(&state, &name)?;
                format!(
                    "reference {text:?} of account {account}, which is not recorded up to this height"
                )
            }
        };
        let mut checked = self.in_state(&state, about, json!({"absent": entry}));
        let error = absence_error();
        checked.evidence["error"] =
            json!({"code": error.code, "message": error.message, "help": error.help});
        Ok(checked)
    }

    pub(super) fn waiting(&self) -> Result<CheckedAnswer> {
        let proof: WaitingProof = read(self.document)?;
        proof.verify(self.checker)?;
        let nodes = Vec::from_iter(proof.waited_with.iter().map(Address::to_bech32));
        let about = format!(
            "transaction {}, which was pending at {} at height {}",
            proof.transaction,
            nodes.join(", "),
            proof.picture.height
        );
        let proven = json!({"transaction": proof.transaction, "waited_with": proof.waited_with});
        let mut checked = self.in_state(&proof.list.state_proof, about, proven);
        checked.evidence["picture"] = json!(proof.picture);
        checked.evidence["pictures"] = json!(proof.list.pictures);
        checked.evidence["reports"] = json!(proof.reports);
        Ok(checked)
    }

    /// The result for an answer that was verified with `state`.
    fn in_state(&self, state: &api::StateProof, about: String, proven: Value) -> CheckedAnswer {
        // The genesis state needs neither, so one without the other was not checked.
        let (header, certificate) = state.header.clone().zip(state.certificate.as_ref()).unzip();
        CheckedAnswer {
            about,
            height: state.height,
            state_root: state.state_root,
            proven,
            evidence: json!({
                "height": state.height, "state_root": state.state_root, "proof": state.proof,
                "header": header, "certificate": certificate.filter(|_| self.genesis.is_some()),
            }),
            header,
            not_proven: &[],
            operations: Vec::new(),
        }
    }
}
