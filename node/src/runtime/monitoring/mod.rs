//! What a node observes about itself and the chain, for its operator. The other parts of the
//! runtime report here, and nothing here changes what the node does.

pub mod absence;
pub mod alarms;
pub mod changes;
pub mod charts;
pub mod clocks;
pub mod diagnostics;
pub mod disk;
pub mod instruments;
pub mod jobs;
pub mod metrics;
pub mod vote_inclusion;
