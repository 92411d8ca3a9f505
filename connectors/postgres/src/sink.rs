//! The `postgres` sink: writes each batch in one transaction, together with its committed offset.
//!
//! It is the shared SQL sink on top of [`store`]. New rows are copied directly into their table, and
//! upserted if a key turns out to exist. The committed offset, a row of `hermod_tokens`, is locked
//! and updated in the same transaction, so a repeated batch has no effect and a fenced owner is
//! rejected (I5).
//!
//! Errors are classified by SQLSTATE in `error.rs`, and by the shared SQL sink if the SQLSTATE
//! does not show whether a row or the table is at fault. A bad row rejects only its own message,
//! and nothing after it is written until that message is dead-lettered. A bad table pauses the sink
//! until a user intervenes. If the response to a commit is lost, the committed offset reveals the
//! outcome.

mod check;
mod config;
mod eviction;
mod offsets;
mod options;
mod read_back;
pub(crate) mod store;
mod table;
mod yugabyte;

pub use config::{PostgresColumn, PostgresDataType, PostgresOperationMode};
pub use options::{PostgresApplyMode, PostgresMissing, PostgresOptions};
pub use table::PostgresTable;
pub use yugabyte::{YugabyteOptions, YugabyteTables};
