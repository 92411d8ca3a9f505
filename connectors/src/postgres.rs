//! PostgreSQL connectors: shared connection code, the `postgres` sink, the `postgres_cdc` source,
//! and [`reader`], the PostgreSQL backend of the `sql_query` source.
//!
//! [`access`] holds the connection settings of a configuration, given as fields or as a connection
//! string ([`conninfo`], [`keyword`]). [`address`] resolves them, and [`connect`] opens the
//! connection. [`error`] classifies server errors and attaches hints from [`hints`].

mod access;
mod address;
pub(crate) mod cdc;
mod connect;
mod conninfo;
mod error;
mod hints;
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
