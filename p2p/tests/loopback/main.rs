//! Tests of complete networks on the loopback interface, with real sockets. No test relies on a fixed delay: each waits
//! for an expected event, and fails with the events that it saw if that does not arrive in time.

#![allow(clippy::expect_used, clippy::panic, reason = "helpers of tests")]

mod addresses;
mod cable;
mod connections;
mod cuts;
mod direct;
mod free_ports;
mod gossip;
mod name_server;
mod net;
mod pressure;
mod requests;
mod strangers;
mod versions;
