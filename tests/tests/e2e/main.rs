//! End-to-end tests. They run testnets of real processes and use the same commands as a user.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::print_stderr,
    reason = "failed tests panic and print the nodes' logs"
)]

mod approvals;
mod archives;
mod backups;
mod by_hand;
mod cancelling;
mod client_readme;
mod copies;
mod crashes;
mod demos;
mod history;
mod hosts;
mod large_state;
mod launching;
mod load;
mod net;
mod newer;
mod old_settings;
mod pictures;
mod problems;
mod refusals;
mod restored;
mod snapshots;
mod spaces;
mod twins;
mod upgrades;
mod walk;
mod went_back;

use harness::{free_ports, process, program, wait};
