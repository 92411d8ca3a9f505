//! The metadata store configuration and changes to it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The effect of a database configuration change on the existing state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum DatabaseEffect {
    /// These settings are already in use.
    Unchanged,
    /// The database holds the current store. The new connection settings apply from the next start.
    Reconnect,
    /// The database is empty, and the next start copies everything into it.
    Copy,
}

/// A database configuration that has passed its connection test.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct DatabaseChange {
    /// The new configuration, with its password masked (I10).
    #[serde(flatten)]
    pub database: StoreConnectionSettings,
    /// What happens to the existing state.
    pub effect: DatabaseEffect,
    /// A description of the effect and when it applies.
    pub message: String,
    /// Steps that the administrator must take for the change to take effect.
    pub warnings: Vec<String>,
}

impl DatabaseChange {
    /// Creates a change with no warnings.
    pub fn new(database: StoreConnectionSettings, effect: DatabaseEffect) -> Self {
        let message = match effect {
            DatabaseEffect::Unchanged => {
                "These are the settings in use. Saving them cancels any pending change."
            }
            DatabaseEffect::Reconnect => {
                "This database holds the store that is in use, so nothing is copied. The new connection takes effect when this node restarts. Other nodes keep their own settings."
            }
            DatabaseEffect::Copy => {
                "The change takes effect when this node restarts. It then copies all workflows, connectors, users, source positions and the audit log to the new store, and leaves the old one read-only. Buffered messages and dead letters stay in the data directory. Restart remote workers afterwards."
            }
        };
        Self {
            database,
            effect,
            message: message.to_owned(),
            warnings: Vec::new(),
        }
    }
}

/// The metadata store configuration, as set by `--db-type` and `--db-conn`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Database")]
pub struct StoreConnectionSettings {
    /// `raft`, `sqlite`, …
    #[serde(rename = "type")]
    pub kind: String,
    /// The connection string, with the password masked (I10).
    pub conn: String,
}

/// A database configuration to test or save.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DatabaseDraft {
    /// `raft`, `sqlite`, `postgres`, `mysql` or `mongodb`.
    #[serde(rename = "type")]
    #[schemars(length(max = 32))]
    pub kind: String,
    /// The connection string, as for `--db-conn`. A masked password is replaced with the stored one
    /// only if the rest of the string is unchanged.
    #[serde(default)]
    #[schemars(length(max = 4096))]
    pub conn: String,
}

/// The saved database configuration that is waiting for a restart.
#[derive(Serialize, JsonSchema)]
pub struct PendingDatabase {
    /// Absent if the saved configuration is the one in use.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pending: Option<DatabaseChange>,
}
