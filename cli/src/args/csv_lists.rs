//! The commands that take `--csv`, and their columns.

use crate::{
    commands::{
        Command, keys::KeysCommand, picture::PictureCommand, program::ProgramCommand,
        query::QueryCommand, remote::RemoteCommand, snapshot::SnapshotCommand, tx::TxCommand,
    },
    output::CsvList,
};

impl Command {
    /// `None` if the command prints no list.
    pub fn csv_list(&self, has_bom: bool) -> Option<CsvList> {
        let (field, columns): (_, &[_]) = match self {
            Self::Query(query) => match &query.command {
                QueryCommand::Accounts => (
                    "accounts",
                    &["name", "address", "balance", "nonce", "entries", "deposit"],
                ),
                QueryCommand::Spaces => (
                    "spaces",
                    &["name", "owner", "writers", "records", "changes"],
                ),
                QueryCommand::Space(space) if space.lists_records() => (
                    "records",
                    &[
                        "key",
                        "value",
                        "version",
                        "writer",
                        "written_at",
                        "deposit",
                        "key_hex",
                        "value_hex",
                    ],
                ),
                QueryCommand::History(_) => ("transactions", TRANSACTIONS),
                QueryCommand::Block { .. } => ("transactions_detail", TRANSACTIONS),
                QueryCommand::Pending(_) => (
                    "transactions",
                    &["id", "sender", "nonce", "nodes", "operations"],
                ),
                QueryCommand::Statement(_) => ("lines", STATEMENT),
                QueryCommand::Validators => {
                    ("validators", &["name", "address", "power", "public_key"])
                }
                _ => return None,
            },
            Self::Tx(tx) if !tx.dry_run => match tx.command {
                TxCommand::Pay(_) => (
                    "results",
                    &[
                        "row",
                        "to",
                        "amount",
                        "status",
                        "id",
                        "height",
                        "code",
                        "message",
                        "memo",
                        "reference",
                    ],
                ),
                TxCommand::Import(_) => (
                    "results",
                    &["row", "key", "status", "id", "height", "code", "message"],
                ),
                _ => return None,
            },
            Self::Program(ProgramCommand::List(_)) => (
                "programs",
                &["name", "address", "owner", "code_hash", "code_bytes"],
            ),
            Self::Keys(KeysCommand::List) => (
                "keys",
                &[
                    "name",
                    "address",
                    "public_key",
                    "address_text",
                    "public_key_text",
                ],
            ),
            Self::Remote(RemoteCommand::List) => ("remotes", &["name", "url", "chain_id"]),
            Self::Snapshot(SnapshotCommand::List) => (
                "snapshots",
                &["height", "root", "entries", "chunks", "bytes", "new_bytes"],
            ),
            Self::Picture(PictureCommand::List(_)) => {
                ("pictures", &["height", "waiting", "missing"])
            }
            _ => return None,
        };
        Some(CsvList {
            field,
            columns,
            has_bom,
        })
    }
}

const TRANSACTIONS: &[&str] = &[
    "time",
    "height",
    "index",
    "id",
    "role",
    "sender",
    "nonce",
    "failure",
    "fee",
    "operations",
    "reference",
    "memo",
];

const STATEMENT: &[&str] = &[
    "time",
    "height",
    "id",
    "kind",
    "from",
    "to",
    "amount",
    "change",
    "balance",
    "reference",
    "memo",
    "closed",
    "unit",
    "change_in_unit",
    "balance_in_unit",
];
