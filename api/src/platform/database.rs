//! Changes of the metadata store's configuration.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Database;

/// What a change of the database configuration does to the existing state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum DatabaseEffect {
    /// These are the settings in use.
    Unchanged,
    /// The database holds the store that is in use, and is reached differently from the next start on.
    Reconnect,
    /// The database is empty, and the next start copies everything into it.
    Copy,
}

/// A database configuration whose connection test has passed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct DatabaseChange {
    /// The new configuration, with its password masked (I10).
    #[serde(flatten)]
    pub database: Database,
    /// What happens to the existing state.
    pub effect: DatabaseEffect,
    /// The same in words, and when it happens.
    pub message: String,
    /// What the administrator has to do for it to take effect.
    pub warnings: Vec<String>,
}

impl DatabaseChange {
    /// Describes a change, without warnings.
    pub fn new(database: Database, effect: DatabaseEffect) -> Self {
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
