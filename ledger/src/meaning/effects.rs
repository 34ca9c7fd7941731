//! What each operation pays, and which rules apply to it.
//!
//! No match here has a default, so a new operation does not compile until each has its answer.

use super::Meaning;
use crate::{
    hash::Address,
    program::{Action, NEEDS_PROTOCOL, address_of},
    protocol::{NEEDS_PROTOCOL_10, NEEDS_PROTOCOL_11, Rules},
    units::Amount,
};

/// Operations for which the same rules hold.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Family {
    /// Every protocol has it, and the chain's parameters limit its names, keys and values.
    Plain,
    /// It stands alone in a transaction of another [role](super::Role) than that of a user.
    Alone,
    ValidatorChange,
    Fees,
    Program,
    Access,
    References,
}

impl Meaning<'_> {
    /// To whom the sender pays how much, if the operation is applied. Fees, deposits and the payouts
    /// of programs depend on the state, and are not part of it.
    pub fn payment(&self) -> Option<(Address, Amount)> {
        match *self {
            Self::Transfer { to, amount } => Some((to, amount)),
            Self::Program { program, action } => match action {
                Action::Call { amount, .. } if amount.0 > 0 => Some((address_of(program), amount)),
                Action::Call { .. } | Action::Deploy { .. } | Action::Renounce => None,
            },
            Self::CreateSpace { .. }
            | Self::SetWriters { .. }
            | Self::Put { .. }
            | Self::Delete { .. }
            | Self::ApproveValidator(_)
            | Self::ApproveParameters(_)
            | Self::ApproveFees(_)
            | Self::ApproveProtocol(_)
            | Self::ApproveNetwork(_)
            | Self::ReportWaiting(_)
            | Self::Receipts(_)
            | Self::Step { .. }
            | Self::TakeSnapshot
            | Self::ActAs { .. }
            | Self::ReplaceKey(_)
            | Self::SignFor { .. }
            | Self::SetSpaceOwner { .. }
            | Self::SetProgramOwner { .. }
            | Self::Reference(_)
            | Self::Memo(_)
            | Self::Salt(_)
            | Self::ApproveUnit(_)
            | Self::Unknown(_) => None,
        }
    }

    /// Its family, and whether it governs the chain.
    const fn class(&self) -> (Family, bool) {
        match self {
            Self::ApproveParameters(_) | Self::TakeSnapshot => (Family::Plain, true),
            Self::ApproveValidator(_) => (Family::ValidatorChange, true),
            Self::ApproveFees(_) => (Family::Fees, true),
            Self::ApproveNetwork(_) => (Family::Access, true),
            Self::Reference(_) | Self::Memo(_) => (Family::References, false),
            // A validator whose key is in a device adds a salt to its approvals.
            Self::ApproveUnit(_) | Self::Salt(_) => (Family::References, true),
            Self::Program { .. } => (Family::Program, false),
            Self::ReplaceKey(_)
            | Self::SignFor { .. }
            | Self::SetSpaceOwner { .. }
            | Self::SetProgramOwner { .. } => (Family::Access, false),
            Self::Transfer { .. }
            | Self::CreateSpace { .. }
            | Self::SetWriters { .. }
            | Self::Put { .. }
            | Self::Delete { .. }
            | Self::ActAs { .. }
            | Self::ReportWaiting(_)
            | Self::Unknown(_) => (Family::Plain, false),
            Self::ApproveProtocol(_) | Self::Receipts(_) | Self::Step { .. } => {
                (Family::Alone, false)
            }
        }
    }

    /// Whether its form in a block shows all there is to know, as that of a transfer does.
    pub fn is_plain(&self) -> bool {
        self.class().0 == Family::Plain
    }

    /// Whether a validator sends it without a fee.
    pub const fn governs(&self) -> bool {
        self.class().1
    }

    /// Whether these rules give it limits of its own, in the place of the chain's limits on names,
    /// keys and values. Those refuse any other write to the space without a name.
    pub(crate) const fn has_own_limits(&self, rules: &Rules) -> bool {
        match self.class().0 {
            Family::Plain | Family::Alone => false,
            Family::ValidatorChange => rules.names_validators,
            Family::Fees | Family::Program => rules.runs_programs,
            Family::Access => rules.controls_access,
            Family::References => rules.has_references,
        }
    }

    /// The message that names the protocol it needs, if these rules lack it.
    pub(crate) fn missing_protocol(&self, rules: &Rules) -> Option<&'static str> {
        let message = match self.class().0 {
            Family::Plain | Family::Alone | Family::ValidatorChange | Family::Fees => return None,
            Family::Program => NEEDS_PROTOCOL,
            Family::Access => NEEDS_PROTOCOL_10,
            Family::References => NEEDS_PROTOCOL_11,
        };
        (!self.has_own_limits(rules)).then_some(message)
    }
}
