//! The paths of a node's HTTP API, for `GET` unless stated otherwise. Text in braces stands for a name, which is percent-encoded. The node's
//! `/openapi.json` describes the paths.

pub const STATUS: &str = "/v1/status";
pub const GENESIS: &str = "/v1/genesis";
/// The nodes of a testnet.
pub const NETWORK: &str = "/v1/network";
/// Figures of the last hour.
pub const CHARTS: &str = "/v1/charts";
/// The connected peers.
pub const PEERS: &str = "/v1/peers";
/// Whether the chain is private, and its members.
pub const MEMBERS: &str = "/v1/members";
/// The validators and members, with their names and addresses.
pub const NODES: &str = "/v1/nodes";
/// The times in which validators were absent.
pub const OUTAGES: &str = "/v1/outages";
pub const EVENTS: &str = "/v1/events";
/// The heights that the node has blocks for, and those that restores have undone.
pub const PAST: &str = "/v1/past";
/// Accepts transactions with `POST`. With `?dry_run=true` it only says what one would do.
pub const TRANSACTIONS: &str = "/v1/transactions";
/// By the id, or a prefix of it.
pub const TRANSACTION: &str = "/v1/transactions/{id}";
/// Lists the accounts, page by page.
pub const ACCOUNTS: &str = "/v1/accounts";
/// The transactions that an account sent or received.
pub const ACCOUNT_HISTORY: &str = "/v1/accounts/{address}/transactions";
/// The changes of an account's balance.
pub const ACCOUNT_MOVEMENTS: &str = "/v1/accounts/{address}/movements";
pub const REFERENCE: &str = "/v1/accounts/{address}/references/{text}";
/// The transaction that has used a nonce of an account.
pub const NONCE: &str = "/v1/accounts/{address}/nonces/{nonce}";
pub const UNIT: &str = "/v1/unit";
pub const ACCOUNT: &str = "/v1/accounts/{address}";
/// Lists the spaces, page by page.
pub const SPACES: &str = "/v1/spaces";
/// The transactions that changed something in a space.
pub const SPACE_HISTORY: &str = "/v1/spaces/{space}/transactions";
/// The transactions that changed a record.
pub const RECORD_HISTORY: &str = "/v1/spaces/{space}/records/{key}/transactions";
pub const SPACE: &str = "/v1/spaces/{space}";
/// The records of a space, page by page.
pub const RECORDS: &str = "/v1/spaces/{space}/records";
pub const RECORD: &str = "/v1/spaces/{space}/records/{key}";
/// The records of a space in the order of their keys.
pub const RECORD_RANGE: &str = "/v1/spaces/{space}/range";
/// Runs a method without changing anything.
pub const PROGRAM_QUERY: &str = "/v1/programs/{program}/query/{method}";
pub const VALIDATORS: &str = "/v1/validators";
pub const PARAMETERS: &str = "/v1/parameters";
/// The protocol version and the approvals of a newer one. `POST` adds an approval.
pub const UPGRADE: &str = "/v1/upgrade";
/// By the height, the hash, a prefix of the hash, or `latest`.
pub const BLOCK: &str = "/v1/blocks/{name}";
/// A block's header with everything that a light client needs, by the same names as [`BLOCK`].
pub const LIGHT: &str = "/v1/light/{name}";
pub const ROOT: &str = "/v1/roots/{height}";
/// The newest state root that each validator has signed.
pub const ATTESTATIONS: &str = "/v1/attestations";
/// Lists snapshots. `POST` takes one.
pub const SNAPSHOTS: &str = "/v1/snapshots";
pub const SNAPSHOT: &str = "/v1/snapshots/{height}";
pub const CHUNK: &str = "/v1/snapshots/{height}/chunks/{id}";
/// Lists the pictures of waiting transactions.
pub const PICTURES: &str = "/v1/pictures";
pub const PICTURE: &str = "/v1/pictures/{height}";
/// The transactions that waited at a height.
pub const PICTURE_TRANSACTIONS: &str = "/v1/pictures/{height}/transactions";
/// The roots of the subtrees below a prefix, in the state of a height.
pub const STATE_PARTS: &str = "/v1/states/{height}/parts";
/// The entries in a range of places, in the state of a height.
pub const STATE_ENTRIES: &str = "/v1/states/{height}/entries";
/// The transactions that a node keeps for a picture, encoded, a page at a time.
pub const PICTURE_BODIES: &str = "/v1/pictures/{height}/bodies";
/// Encoded blocks from a height on.
pub const LOG: &str = "/v1/log/{height}";
