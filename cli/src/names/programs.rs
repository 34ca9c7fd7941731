//! Accepts the name of a program where an account is expected.
//!
//! Anybody can deploy a program under any free name. So a program gets money or rights only as
//! `program:NAME`. A query also takes the bare name: local names come first, the user is told, and
//! no program stands in for a text that resembles a local name or an address.

use super::{Names, is_ambiguous_name};
use crate::{
    failure::{Failure, Result},
    nodes::proofs::proof_checker,
};
use client::get_program;
use ledger::{hash::Address, program::address_of, text::secrets::concealed};
use node::config::is_name;

const PREFIX: &str = "program:";

impl Names {
    /// The account that is to get money or rights: [`Self::local_address`], or `program:NAME`.
    pub fn recipient(&self, text: &str) -> Result<Address> {
        let unknown = match self.local_address(text) {
            Ok(address) => return Ok(address),
            Err(unknown) => unknown,
        };
        let Some(name) = text.strip_prefix(PREFIX) else {
            if let Ok(Some(_)) = self.program(text) {
                let help = format!("if you mean the program {text}, write {PREFIX}{text}");
                return Err(unknown.help(help));
            }
            return Err(unknown);
        };
        if self.context.is_none() {
            return Err(Failure::usage("the name of a program needs a node")
                .help("give the address that `tintype program show NAME` prints"));
        }
        self.deployed_program(name)?.ok_or_else(|| {
            Failure::not_found(format!("no program named {:?}", concealed(name)))
                .help("see `tintype program list`")
        })
    }

    /// The account to read. Like [`Self::recipient`], but it also takes a program's bare name.
    pub fn address(&self, text: &str) -> Result<Address> {
        if text.starts_with(PREFIX) {
            return self.recipient(text);
        }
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

    /// Like [`Self::deployed_program`], unless the name resembles a local one or an address.
    pub fn program(&self, name: &str) -> Result<Option<Address>> {
        if self.context.is_none() || !is_name(name) || is_ambiguous_name(name) {
            return Ok(None);
        }
        if self.home.address_book().has_name_ignoring_case(name)? || self.is_node(name) {
            return Ok(None);
        }
        self.deployed_program(name)
    }

    /// The account of the program with this name, if the chain has one.
    pub fn deployed_program(&self, name: &str) -> Result<Option<Address>> {
        let Some(context) = &self.context else {
            return Ok(None);
        };
        // A mistyped secret must not reach a node.
        if !is_name(name) || concealed(name) != name {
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
