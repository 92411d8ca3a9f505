//! PostgreSQL: what all that speak to one share, the sink `postgres`, the source `postgres_cdc`, and [`reader`], the rows of the
//! source `sql_query`.
//!
//! [`access`] is what a configuration says of the way to a database, in fields or as a connection string
//! ([`conninfo`], [`keyword`]); [`address`] is what becomes of it, and [`connect`] goes there. [`failure`] says what an
//! error of the server means, with the [`advice`] that helps.

mod access;
mod address;
mod advice;
pub(crate) mod capture;
mod connect;
mod conninfo;
mod failure;
mod keyword;
mod name;
pub(crate) mod reader;
mod sink;

pub use access::PostgresTlsMode;
pub(crate) use address::connection_targets;
pub use sink::{
    PostgresColumn, PostgresDataType, PostgresMissing, PostgresOperationMode, PostgresOptions,
    PostgresSink, PostgresSinkConfig, PostgresSslMode, PostgresTable, YugabyteOptions,
    YugabyteTables,
};
