//! Makes the genesis and the first block of the chain that continues a recovered one.
//!
//! The first block follows the old chain's last one. It has the carried transactions, and the state
//! after them with the new validators. Nobody executes it: each node begins with its snapshot.

use crate::{
    archive::loaded::store_failure,
    error::{io_error, usage},
    files::workspace::Workspace,
    restore::replay::Recovery,
};
use client::Result;
use ledger::{
    block::{CommittedBlock, Header, UnverifiedBlock, transaction_ids_hash, transactions_root},
    certificate::Certificate,
    codec,
    genesis::{Genesis, GenesisAccount, GenesisValidator},
    hash::{CertificateHash, TransactionsRoot},
    keys::SecretKey,
    light::{LightBlock, verify_alone},
    state::State,
    units::{Round, TimestampMs},
};
use node_folder::{config::NodeDir, past::first_state};
use sha2::{Digest, Sha256};
use snapshot::store::write_snapshot;

/// The bytes of a label that a chain's name shows. A dash and 40 digits fill the other 41.
const LABEL_BYTES_SHOWN: usize = 23;

impl Recovery {
    /// The genesis that every member computes alike: it uses no clock and no random numbers. Its
    /// name ends with a hash of the label and the first block's roots, so equal chain ids mean equal
    /// states.
    pub fn shared_genesis(
        &self,
        label: &str,
        mut validators: Vec<GenesisValidator>,
        accounts: Vec<GenesisAccount>,
    ) -> Result<Genesis> {
        validators.sort_by(|a, b| a.name.cmp(&b.name));
        let mut genesis = Genesis {
            protocol_version: self.state.protocol_version(),
            chain_name: String::new(),
            time: self.time,
            parameters: *self.state.parameters(),
            validators,
            accounts,
            generated: None,
            continues: Some(self.last),
            members: Some(self.state.members()).and_then(|all| all.private.then_some(all.keys)),
        };
        let digest = Sha256::digest(codec::encode(&(
            label,
            self.first_state(&genesis)?.root(),
            self.transactions_root(),
        )));
        let shown = (0..=LABEL_BYTES_SHOWN)
            .rev()
            .find_map(|end| label.get(..end))
            .unwrap_or_default();
        genesis.chain_name = format!("{shown}-{}", hex::encode(&digest[..20]));
        genesis.check().map_err(|error| usage(error.to_string()))?;
        Ok(genesis)
    }

    /// The state after the new chain's first block.
    pub fn first_state(&self, genesis: &Genesis) -> Result<State> {
        let set = genesis
            .validator_set()
            .map_err(|error| usage(error.to_string()))?;
        let funded = genesis
            .accounts
            .iter()
            .map(|account| (account.address, account.balance))
            .collect();
        Ok(self.state.for_new_network(
            set,
            &funded,
            genesis.continues.and_then(|last| last.impersonator),
        ))
    }

    fn transactions_root(&self) -> TransactionsRoot {
        transactions_root(
            self.carried
                .iter()
                .map(|(transaction, outcome)| (transaction.id(), outcome)),
        )
    }

    fn first_block(&self, genesis: &Genesis, state: &State, keys: &[SecretKey]) -> LightBlock {
        let (height, validators) = (state.height(), state.next_validators().clone());
        let header = Header {
            protocol_version: genesis.protocol_version,
            chain: genesis.chain_id(),
            height,
            round: Round(0),
            parent: self.last.block,
            parent_certificate: CertificateHash::default(),
            // Light clients begin with the genesis, and require that time passes.
            time: TimestampMs(genesis.time.0.saturating_add(1)),
            proposer: validators.proposer(height, Round(0)).address,
            transaction_ids: transaction_ids_hash(
                self.carried.iter().map(|(transaction, _)| transaction.id()),
            ),
            transactions_root: self.transactions_root(),
            state_root: state.root(),
            validators: validators.hash(),
            next_validators: validators.hash(),
        };
        let signers = validators
            .iter()
            .filter_map(|v| keys.iter().find(|key| key.address() == v.address));
        let certificate = Certificate::sign(
            &header.chain,
            (height, Round(0)),
            header.hash(),
            &Vec::from_iter(signers.cloned()),
        );
        LightBlock {
            header,
            certificate,
            validators,
        }
    }

    /// Signs the first block with these keys, and completes the folder that nodes get their data
    /// from. If the keys are no quorum, the nodes collect the other signatures when they start.
    pub fn write_first_block(
        &self,
        genesis: &Genesis,
        keys: &[SecretKey],
        mut workspace: Workspace,
    ) -> Result<NodeDir> {
        let state = self.first_state(genesis)?;
        let first = self.first_block(genesis, &state, keys);
        let (transactions, outcomes) = self
            .carried
            .iter()
            .map(|(t, outcome)| (t.signed().clone(), *outcome))
            .unzip();
        let block = UnverifiedBlock {
            header: first.header.clone(),
            transactions,
            parent_certificate: None,
        };
        workspace.keep(&CommittedBlock {
            block,
            certificate: first.certificate.clone(),
            outcomes,
        })?;
        let Workspace {
            dir, store, past, ..
        } = workspace;
        let failed = |error| io_error("cannot write to", dir.path(), &error);
        past.finish(&first, self.validators.clone())
            .map_err(failed)?;
        if verify_alone(&first.header.chain, &first.certified(), &first.validators).is_ok() {
            let chunk_bytes_max = state.parameters().chunk_bytes_max;
            write_snapshot(
                &store,
                state.tree(),
                first.certified(),
                first.validators,
                chunk_bytes_max,
                None,
            )
            .map_err(|e| store_failure(&e))?;
        } else {
            first_state::write(&dir.first_state(), &state).map_err(failed)?;
        }
        // Removes the chunks that only the old chain's snapshot has.
        store.sweep().map_err(|e| store_failure(&e))?;
        Ok(dir)
    }
}
