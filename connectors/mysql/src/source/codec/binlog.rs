//! Parser for the binary log.
//!
//! Events are parsed here rather than with `mysql_common`, which allocates a value for every
//! column, supports none of MariaDB's events, and skips unknown row events. That would cost both
//! speed and completeness.
//!
//! Source: MySQL Internals, "Binary Log"; MariaDB, "Replication Protocol".

pub(crate) mod bytes;
pub(crate) mod decompress;
pub(crate) mod event;
pub(crate) mod gtid;

/// An error in parsing binlog data.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BinlogParseError {
    /// The data ends prematurely.
    #[error("{0} is truncated")]
    Truncated(&'static str),
    /// The checksum does not match.
    #[error("the checksum does not match")]
    Checksum,
    /// Compressed data cannot be decompressed.
    #[error("{0} cannot be decompressed")]
    Decompression(&'static str),
    /// An unsupported column type.
    #[error("column `{column}` has the unsupported type {number}")]
    UnsupportedType { column: String, number: u8 },
    /// The table map event has no column names, which only full row metadata includes.
    #[error("the binlog has no column names for `{0}`")]
    MissingColumnNames(String),
}
