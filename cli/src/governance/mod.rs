//! What validators decide together: changes of the chain, their approvals, and upgrades.

pub mod approvals;
pub mod changes;
pub mod support;
pub mod switch;
mod trust;
pub mod upgrade;
pub mod validator_name;
