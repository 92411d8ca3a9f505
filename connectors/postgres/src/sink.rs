//! The `postgres` sink: writes each batch in one transaction, together with its committed offset.
//!
//! It has two implementations. If `table` names a single table whose columns are either configured
//! or `id` and `data`, [`single_table`] loads rows into it with COPY. If messages select their
//! tables or fill columns by name, the shared SQL sink runs on top of [`store`].
//!
//! Without `columns`, the single table has the columns `id` and `data`, and a message replaces the
//! row with its ID. A batch is copied directly into the table, or through a staging table if some
//! keys already exist. The committed offset, a row of `hermod_tokens` in the same schema, is locked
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
mod load;
mod offsets;
mod options;
mod read_back;
mod row;
mod session;
mod single_table;
mod statement;
pub(crate) mod store;
mod table;
mod target;
mod yugabyte;

pub use config::{PostgresColumn, PostgresDataType, PostgresOperationMode};
pub use options::{PostgresApplyMode, PostgresMissing, PostgresOptions};
pub use table::PostgresTable;
pub use yugabyte::{YugabyteOptions, YugabyteTables};
