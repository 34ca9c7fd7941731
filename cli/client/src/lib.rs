//! A client for Tintype nodes: send transactions, wait until they are final, and verify answers without trusting the node.
//!
//! It knows neither a node nor a testnet, only the documents of the HTTP API and the ledger's rules. `examples/payment.rs` pays somebody
//! and verifies the new balance.
//!
//! With `default-features = false` it builds no WebAssembly engine, no thread pool and no OpenAPI.

mod answer;
#[doc(hidden)]
pub mod bulk;
mod cancel;
mod clock;
mod entries;
mod error;
mod follower;
mod history;
mod http;
mod inclusion;
mod joined_history;
mod key_range;
mod node_address;
mod not_connected;
#[doc(hidden)]
pub mod pace;
pub mod paths;
mod pictures;
mod pool;
mod prices;
mod programs;
mod proof_checker;
mod records;
mod references;
mod resolver;
#[doc(hidden)]
pub mod saved_proof;
mod sender;
mod statement;
mod transaction;
mod trust_path;

pub use answer::{Answer, code_text, is_detail_of, matches_header, message_for};
pub use api_types as api;
pub use cancel::{CANCELLED_CODE, CancelToken};
pub use clock::age_text;
pub use entries::get_entries;
pub use error::{Error, ErrorKind, Result, Retry};
pub use follower::{Follower, IncomingPayment, PaymentEvent};
pub use history::get_history;
pub use http::{
    BAD_CERTIFICATE_CODE, CATCH_UP_TIMEOUT, CaFile, Client, Credentials, DEFAULT_MAX_AGE, Lookup,
    NodeHead, PLAIN_HTTP_CODE, Readiness, SeenBlock, WENT_BACK_CODE, allow_http_in_process,
};
pub use inclusion::proven_receipt;
pub use joined_history::{JoinedHistory, MissingHeights, get_joined_history, get_program_history};
#[doc(hidden)]
pub use key_range::visit_range;
pub use key_range::{RecordsInOrder, get_range};
pub use ledger;
pub use node_address::is_node_address;
pub use paths::query;
pub use pictures::{
    WaitingProof, get_complete_picture, get_listed_picture, get_picture, get_picture_record,
    get_picture_reports, get_picture_transactions, get_pictures, open_until, pictures_with,
    waiting_by_prefix,
};
pub use pool::{
    NodePool, ProbedNode, ask_all, first_valid_answer, from_any_node, from_nodes_in_order,
    probe_all,
};
pub use prices::{Prices, get_prices};
pub use programs::{
    PROGRAM_FAILED_CODE, get_program, get_program_at, get_programs, get_receipt, program_failure,
    query_program,
};
pub use proof_checker::{ProofChecker, light_block, light_block_or_later};
#[doc(hidden)]
pub use records::{ListEnd, visit_records};
pub use records::{SpaceRecords, get_first_records, get_records};
pub use references::{get_reference, get_unit};
#[doc(inline)]
pub use saved_proof::{AnswerTrust, VerifiedAnswer, verify_answer};
pub use sender::{
    NEW_ADDRESS_CODE, Options, SEEDED_KEY_MARK, SendProgress, Sender, forget_note, is_seeded_key,
};
pub use statement::{ProvenParts, STATEMENT_LINES_MAX, Statement, StatementLine, get_statement};
pub use transaction::{FoundTransaction, get_transaction};
pub use trust_path::TrustPath;

#[cfg(test)]
mod tests;
