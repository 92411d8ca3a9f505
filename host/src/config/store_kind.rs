//! The kinds of metadata store.

use std::fmt;

/// A kind of metadata store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoreKind {
    Raft,
    Sqlite,
    Postgres,
    Mysql,
    Mongodb,
}

/// The setting `db_type`. It is saved and shown as it was written, and is refused only when the store is
/// opened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreType(String);

impl StoreType {
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    /// Returns the kind that it names, if any.
    pub fn kind(&self) -> Option<StoreKind> {
        Some(match self.0.as_str() {
            "raft" => StoreKind::Raft,
            "sqlite" => StoreKind::Sqlite,
            "postgres" | "postgresql" => StoreKind::Postgres,
            "mysql" | "mariadb" => StoreKind::Mysql,
            "mongodb" => StoreKind::Mongodb,
            _ => return None,
        })
    }
}

impl PartialEq<StoreKind> for StoreType {
    fn eq(&self, kind: &StoreKind) -> bool {
        self.kind() == Some(*kind)
    }
}

impl fmt::Display for StoreType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
