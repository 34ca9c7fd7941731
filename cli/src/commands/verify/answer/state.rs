//! Verifies saved answers about the state: an entry, its absence, a reference, or a picture.

use super::{
    CheckedAnswer, SavedAnswer,
    document::{read, unreadable},
};
use crate::{failure::Result, nodes::saved_proof::AbsentEntry, text::operation::key_text};
use client::{Answer, WaitingProof, api};
use ledger::{
    hash::Address,
    reference,
    state::entries::{self, Entry},
};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

impl SavedAnswer<'_> {
    pub(super) fn account(&self) -> Result<CheckedAnswer> {
        let address = read::<api::Account>(self.document)?.account.address;
        self.entry::<api::Account>(&address, format!("account {address}"))
    }

    pub(super) fn space(&self) -> Result<CheckedAnswer> {
        let name = read::<api::Space>(self.document)?.space;
        self.entry::<api::Space>(&name, format!("space {name:?}"))
    }

    pub(super) fn record(&self) -> Result<CheckedAnswer> {
        let api::Record { space, record, .. } = read(self.document)?;
        let key = hex::decode(&record.key_hex).map_err(unreadable)?;
        let about = format!("record {:?} in space {space:?}", record.key);
        self.entry::<api::Record>(&(space, key), about)
    }

    pub(super) fn entry<A: Answer + Serialize + DeserializeOwned>(
        &self,
        name: &<A::Entry as Entry>::Name,
        about: String,
    ) -> Result<CheckedAnswer> {
        let answer: A = read(self.document)?;
        self.checker.verify_answer(&answer, name)?;
        let (mut proven, proof) = (json!(answer), json!(answer.state_proof()));
        if let Some(fields) = proven.as_object_mut() {
            fields.retain(|name, _| proof.get(name).is_none() && !A::NOT_PROVEN.contains(&&**name));
        }
        Ok(CheckedAnswer {
            not_proven: A::NOT_PROVEN,
            ..self.in_state(answer.state_proof(), about, proven)
        })
    }

    pub(super) fn reference(&self) -> Result<CheckedAnswer> {
        let document = self.evidence("record")?;
        let record = SavedAnswer { document, ..*self }.record()?;
        let other = || {
            self.checker
                .invalid_answer("its record is not that of a reference")
        };
        let found = api::Reference::of(read(document)?);
        let found = found
            .filter(|found| found.record.space == reference::SPACE)
            .ok_or_else(other)?;
        let (account, text) = found.record.record.key.split_once('/').ok_or_else(other)?;
        let account: Address = account.parse().map_err(|_| other())?;
        let proven = json!({
            "account": account, "reference": text, "id": found.id, "height": found.height,
            "paid": found.paid, "operations_hash": found.operations_hash,
        });
        self.require(&proven)?;
        Ok(CheckedAnswer {
            about: format!(
                "reference {text:?} of account {account}, applied at height {}",
                found.height
            ),
            proven,
            evidence: json!({"record": record.verified_fields()}),
            ..record
        })
    }

    pub(super) fn absence(&self) -> Result<CheckedAnswer> {
        let (entry, state): (AbsentEntry, _) =
            (read(&self.document["absent"])?, read(self.document)?);
        let checker = self.checker;
        let what = match entry.clone() {
            AbsentEntry::Account { address } => {
                checker.verify_absent::<entries::Account>(&state, &address)?;
                format!("account {address}")
            }
            AbsentEntry::Space { space } => {
                checker.verify_absent::<entries::Space>(&state, &space)?;
                format!("space {space:?}")
            }
            AbsentEntry::Record { space, key_hex } => {
                let name = (space, hex::decode(&key_hex).map_err(unreadable)?);
                checker.verify_absent::<entries::Record>(&state, &name)?;
                let key = key_text(&String::from_utf8_lossy(&name.1), &key_hex);
                format!("record {key:?} in space {:?}", name.0)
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
                format!("reference {text:?} of account {account}")
            }
        };
        let about = format!("{what}, which does not exist");
        Ok(self.in_state(&state, about, json!({"absent": entry})))
    }

    pub(super) fn waiting(&self) -> Result<CheckedAnswer> {
        let proof: WaitingProof = read(self.document)?;
        proof.verify(self.checker)?;
        let nodes = Vec::from_iter(proof.waited_with.iter().map(|node| self.names.show(node)));
        let about = format!(
            "transaction {}, which waited at {} at height {}",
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
                "header": header, "certificate": certificate.filter(|_| self.checks_certificates),
            }),
            header,
            not_proven: &[],
            operations: Vec::new(),
        }
    }
}
