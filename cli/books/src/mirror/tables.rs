//! The tables of a mirror. `docs/reference/mirror.md` describes them for users.

use ledger::hash::Hash;
use std::fmt::{self, Display};

/// The layout of the tables. A program opens only its own and older ones.
pub(super) const FORMAT: u64 = 1;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ColumnType {
    /// Below 2^63.
    Count,
    Amount,
    Text,
    /// Its cell is text such as `2026-03-01T12:00:00.000Z`.
    Time,
    Bytes,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Field {
    Null,
    Number(u64),
    Text(String),
    Bytes(Vec<u8>),
}

pub(super) type TableRow = Vec<Field>;

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Table {
    pub name: &'static str,
    pub columns: &'static [(&'static str, ColumnType)],
    /// So many of the first columns are the primary key.
    pub key_columns: usize,
    pub indexes: &'static [&'static str],
    /// The column that the generated column `json` is made from.
    pub json_of: Option<&'static str>,
}

use ColumnType::{Amount, Bytes, Count, Text, Time};

pub(super) static CURSOR: Table = Table {
    name: "mirror",
    columns: &[
        ("format", Count),
        ("chain_id", Text),
        ("height", Count),
        ("time", Time),
        ("block_hash", Text),
        ("state_root", Text),
        ("certified", Bytes),
    ],
    key_columns: 1,
    indexes: &[],
    json_of: None,
};
/// Exists only once a mirror has found that the chain lacks one of its blocks.
pub(super) static UNDONE: Table = Table {
    name: "undone",
    columns: &[("block_hash", Text), ("height", Count)],
    key_columns: 1,
    indexes: &[],
    json_of: None,
};
/// Exists, without rows, while the indexes of the history wait for the end of the first copy.
pub(super) static UNINDEXED: Table = Table {
    name: "tintype_unindexed",
    columns: &[("height", Count)],
    key_columns: 1,
    indexes: &[],
    json_of: None,
};
pub(super) static GAPS: Table = Table {
    name: "gaps",
    columns: &[
        ("first_height", Count),
        ("last_height", Count),
        ("lacks", Text),
    ],
    key_columns: 1,
    indexes: &[],
    json_of: None,
};
pub(super) static ACCOUNTS: Table = Table {
    name: "accounts",
    columns: &[
        ("address", Text),
        ("balance", Amount),
        ("nonce", Count),
        ("entries", Count),
        ("deposit", Amount),
    ],
    key_columns: 1,
    indexes: &["balance"],
    json_of: None,
};
pub(super) static SPACES: Table = Table {
    name: "spaces",
    columns: &[
        ("name", Text),
        ("raw_key", Bytes),
        ("owner", Text),
        ("writers", Text),
        ("changes", Count),
        ("deposit", Amount),
    ],
    key_columns: 2,
    indexes: &["owner"],
    json_of: None,
};
pub(super) static RECORDS: Table = Table {
    name: "records",
    columns: &[
        ("space", Text),
        ("key", Text),
        ("raw_key", Bytes),
        ("value", Text),
        ("raw_value", Bytes),
        ("version", Count),
        ("writer", Text),
        ("written_at", Count),
        ("deposit", Amount),
    ],
    key_columns: 3,
    indexes: &[],
    json_of: Some("value"),
};
pub(super) static OTHER_ENTRIES: Table = Table {
    name: "other_entries",
    columns: &[("raw_key", Bytes), ("raw_value", Bytes)],
    key_columns: 1,
    indexes: &[],
    json_of: None,
};
pub(super) static BLOCKS: Table = Table {
    name: "blocks",
    columns: &[
        ("height", Count),
        ("time", Time),
        ("hash", Text),
        ("chain_id", Text),
        ("protocol", Count),
        ("proposer", Text),
        ("state_root", Text),
        ("transactions", Count),
    ],
    key_columns: 1,
    indexes: &["time"],
    json_of: None,
};
pub(super) static TRANSACTIONS: Table = Table {
    name: "transactions",
    columns: &[
        ("height", Count),
        ("tx_index", Count),
        ("time", Time),
        ("id", Text),
        ("role", Text),
        ("sender", Text),
        ("nonce", Amount),
        ("failure", Text),
        ("fee", Amount),
        ("reference", Text),
    ],
    key_columns: 2,
    indexes: &["id", "sender"],
    json_of: None,
};
pub(super) static OPERATIONS: Table = Table {
    name: "operations",
    columns: &[
        ("height", Count),
        ("tx_index", Count),
        ("number", Count),
        ("kind", Text),
        ("recipient", Text),
        ("amount", Amount),
        ("space", Text),
        ("key", Text),
        ("value", Text),
        ("raw_value", Bytes),
    ],
    key_columns: 3,
    indexes: &["space, key"],
    json_of: Some("value"),
};
pub(super) static MOVEMENTS: Table = Table {
    name: "movements",
    columns: &[
        ("height", Count),
        ("tx_index", Count),
        ("number", Count),
        ("time", Time),
        ("kind", Text),
        ("sender", Text),
        ("recipient", Text),
        ("amount", Amount),
        ("memo", Text),
        ("reference", Text),
    ],
    key_columns: 3,
    indexes: &["time", "sender", "recipient"],
    json_of: None,
};
pub(super) static EVENTS: Table = Table {
    name: "events",
    columns: &[
        ("height", Count),
        ("tx_index", Count),
        ("number", Count),
        ("time", Time),
        ("program", Text),
        ("name", Text),
        ("data", Text),
    ],
    key_columns: 3,
    indexes: &["program, name"],
    json_of: Some("data"),
};
/// The prefix keeps it apart from the tables that users have added to earlier mirrors.
pub(super) static NAMES: Table = Table {
    name: "tintype_names",
    columns: &[("address", Text), ("name", Text)],
    key_columns: 1,
    indexes: &["name"],
    json_of: None,
};

/// The last columns of these tables, which [`schema`](super::schema) adds with an index each.
pub(super) const ADDED_COLUMNS: [(&str, &str); 3] = [
    ("transactions", "reference"),
    ("movements", "memo"),
    ("movements", "reference"),
];

pub(super) static STATE: [&Table; 4] = [&ACCOUNTS, &SPACES, &RECORDS, &OTHER_ENTRIES];
/// The first column of each is the height.
pub(super) static HISTORY: [&Table; 5] = [&BLOCKS, &TRANSACTIONS, &OPERATIONS, &MOVEMENTS, &EVENTS];

pub(super) fn all() -> impl Iterator<Item = &'static Table> {
    [&CURSOR, &GAPS].into_iter().chain(STATE).chain(HISTORY)
}

impl Table {
    /// The table without its [`ADDED_COLUMNS`].
    pub fn original(&self) -> Self {
        let added = ADDED_COLUMNS.iter().filter(|(name, _)| *name == self.name);
        let columns = &self.columns[..self.columns.len() - added.count()];
        Self { columns, ..*self }
    }

    pub fn names(&self) -> impl Iterator<Item = &'static str> + Clone {
        self.columns.iter().map(|(name, _)| *name)
    }

    pub fn key_list(&self) -> String {
        Vec::from_iter(self.names().take(self.key_columns)).join(", ")
    }

    /// The statements that create the table. `json` defines that column from the name of another.
    pub fn definition(
        &self,
        type_name: fn(ColumnType) -> &'static str,
        json: impl Fn(&str) -> String,
        options: &str,
    ) -> String {
        let Self { name, .. } = self;
        let columns = self
            .columns
            .iter()
            .map(|(name, kind)| format!("{name} {}", type_name(*kind)));
        let columns = Vec::from_iter(columns.chain(self.json_of.map(json))).join(", ");
        let mut sql = format!(
            "CREATE TABLE {name} ({columns}, PRIMARY KEY ({})){options};",
            self.key_list()
        );
        for columns in self.indexes {
            sql += &Index {
                table: name,
                columns,
            }
            .definition();
        }
        sql
    }

    /// The statement that inserts or replaces the rows that `source` gives.
    pub fn upsert(&self, schema: &str, source: &str) -> String {
        let others = self.names().skip(self.key_columns);
        let updates =
            Vec::from_iter(others.map(|name| format!("{name} = excluded.{name}"))).join(", ");
        let (name, columns, key) = (
            self.name,
            Vec::from_iter(self.names()).join(", "),
            self.key_list(),
        );
        format!(
            "INSERT INTO {schema}.{name} ({columns}) {source} ON CONFLICT ({key}) DO UPDATE SET {updates}"
        )
    }
}

/// An index besides the primary key. `columns` is a list in SQL, such as `space, key`.
pub(super) struct Index {
    pub table: &'static str,
    pub columns: &'static str,
}

/// The indexes of these columns include nulls, because `ORDER BY` could not use them otherwise.
pub(super) const SORTED_COLUMNS: [(&str, &str); 3] = [
    ("accounts", "balance"),
    ("blocks", "time"),
    ("movements", "time"),
];

impl Index {
    fn first_column(&self) -> &str {
        self.columns.split(',').next().unwrap_or_default()
    }

    pub fn name(&self) -> String {
        format!("{}_by_{}", self.table, self.first_column())
    }

    pub fn definition(&self) -> String {
        format!("CREATE INDEX {}", self.name_and_rows())
    }

    pub fn definition_unless_built(&self) -> String {
        format!("CREATE INDEX IF NOT EXISTS {}", self.name_and_rows())
    }

    fn name_and_rows(&self) -> String {
        let Self { table, columns } = *self;
        let rows = if SORTED_COLUMNS.contains(&(table, columns)) {
            String::new()
        } else {
            format!(" WHERE {} IS NOT NULL", self.first_column())
        };
        format!("{} ON {table} ({columns}){rows};", self.name())
    }
}

impl Field {
    pub fn hex(hash: impl Into<Hash>) -> Self {
        Self::Text(const_hex::encode(hash.into().0))
    }

    pub fn word(text: &str) -> Self {
        Self::Text(text.to_owned())
    }

    /// The bytes as text, with a replacement character for what SQL cannot hold.
    pub fn lossy(bytes: &[u8]) -> Self {
        Self::Text(String::from_utf8_lossy(bytes).replace('\0', "\u{fffd}"))
    }

    /// The cells `value` and `raw_value`, of which one is null.
    pub fn value(bytes: &[u8]) -> [Self; 2] {
        match as_text(bytes) {
            Some(text) => [Self::word(text), Self::Null],
            None => [Self::Null, Self::Bytes(bytes.to_vec())],
        }
    }

    pub const fn number(&self) -> Option<u64> {
        match self {
            Self::Number(number) => Some(*number),
            _ => None,
        }
    }

    /// The bytes of text, too.
    pub fn bytes(&self) -> Option<&[u8]> {
        match self {
            Self::Text(text) => Some(text.as_bytes()),
            Self::Bytes(bytes) => Some(bytes),
            _ => None,
        }
    }
}

/// `None` unless a column of text can hold the bytes. PostgreSQL's cannot have a zero.
pub(super) fn as_text(bytes: &[u8]) -> Option<&str> {
    std::str::from_utf8(bytes)
        .ok()
        .filter(|text| !text.contains('\0'))
}

impl Display for Field {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Null => f.write_str("NULL"),
            Self::Number(number) => number.fmt(f),
            Self::Text(text) => write!(f, "'{:.200}'", text.replace('\'', "''")),
            Self::Bytes(bytes) => write!(f, "x'{:.200}'", const_hex::encode(bytes)),
        }
    }
}
