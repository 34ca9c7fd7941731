//! Accepts the name of a program where an account is expected.
//!
//! Anybody can deploy a program under any free name. So local names come first, the user is told,
//! and no program stands in for a text that resembles a local name or an address.

use super::{Names, is_ambiguous_name};
use crate::{failure::Result, nodes::proofs::proof_checker};
use client::get_program;
use ledger::{hash::Address, program::address_of, text::secrets::concealed};
use node::config::is_name;

impl Names {
    /// Like [`Self::local_address`], but with [`Self::of_chain`] it also knows programs.
    pub fn address(&self, text: &str) -> Result<Address> {
        self.local_address(text)
            .or_else(|mut unknown| match self.program(text) {
                Ok(Some(address)) => {
                    if let Some(context) = &self.context {
                        context
                            .out
                            .note(&format!("note: {text} is the name of a program"));
                    }
                    Ok(address)
                }
                Ok(None) => Err(unknown),
                Err(_) => {
                    if unknown.code == "not_found" {
                        unknown
                            .message
                            .push_str(", and no node says whether it is a program");
                    }
                    Err(unknown)
                }
            })
    }

    /// The account of the program with this name, if the chain has one.
    pub fn program(&self, name: &str) -> Result<Option<Address>> {
        let Some(context) = &self.context else {
            return Ok(None);
        };
        // A mistyped secret must not reach a node.
        if !is_name(name) || is_ambiguous_name(name) || concealed(name) != name {
            return Ok(None);
        }
        // A key that cannot be read has no address, but keeps its name.
        let mut local = self.addresses()?.into_keys().chain(self.client_keys()?);
        if self.is_node(name) || local.any(|other| other.eq_ignore_ascii_case(name)) {
            return Ok(None);
        }
        let found = context.read(|client| {
            get_program(&proof_checker(self.dir(), client)?, name)?;
            Ok(())
        });
        match found {
            Err(failure) if failure.code == "not_found" => Ok(None),
            found => found.map(|()| Some(address_of(name))),
        }
    }
}
