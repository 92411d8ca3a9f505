//! Errors that stop binlog streaming, and their fixes.

use hermod_sdk::{ConnectorError, ErrorKind};

use crate::source::codec::binlog::{BinlogParseError, event::kind};

/// An error that stops binlog streaming.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BinlogStreamError {
    #[error(transparent)]
    Decode(#[from] BinlogParseError),
    #[error("event type {0} is not supported and might change rows")]
    UnknownEvent(u8),
    #[error("a row event has no matching table map")]
    MissingTableMap,
    #[error("the server logged an incident, so changes are missing from its binlog")]
    Incident,
    #[error(
        "the file was replaced by another with the same name because the binlog was reset or the server was restored"
    )]
    FileReplaced,
    #[error(
        "a change to `{0}` was logged as a statement, which does not identify the affected rows"
    )]
    StatementBased(String),
    #[error("the server rolled back changes that were already emitted")]
    RolledBack,
    #[error("a row of `{0}` is missing columns whose values cannot be recovered")]
    PartialRow(String),
    #[error("`on_schema_change` is `stop`, and table `{table}` has changed: {detail}")]
    SchemaChanged { table: String, detail: String },
    /// The configuration does not allow a table to be captured.
    #[error(transparent)]
    Rejected(ConnectorError),
}

impl BinlogStreamError {
    /// Converts to a connector error with the binlog position and a suggested fix.
    pub(crate) fn at_position(self, position: &str) -> ConnectorError {
        let message = format!("cannot read the binlog at `{position}`: {self}");
        match self {
            Self::Rejected(error) => error,
            Self::SchemaChanged { .. } => {
                let message = format!("stopped at binlog position `{position}`: {self}");
                ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
                    .with_remedy("set `on_schema_change` to `follow` or `ignore`")
            }
            Self::Decode(BinlogParseError::Checksum) => {
                // The corruption may have happened in transit.
                ConnectorError::new(ErrorKind::Unavailable, message)
            }
            Self::Decode(BinlogParseError::MissingColumnNames(_)) => ConnectorError::gap(message)
                .with_remedy("SET GLOBAL binlog_row_metadata = 'FULL', then take a new snapshot"),
            Self::StatementBased(_) => ConnectorError::gap(message)
                .with_remedy("SET GLOBAL binlog_format = 'ROW', then take a new snapshot"),
            Self::PartialRow(_) => ConnectorError::gap(message)
                .with_remedy("SET GLOBAL binlog_row_image = 'FULL', then take a new snapshot"),
            Self::UnknownEvent(kind::PARTIAL_UPDATE) => ConnectorError::gap(message)
                .with_remedy("SET GLOBAL binlog_row_value_options = '', then take a new snapshot"),
            Self::FileReplaced => {
                ConnectorError::gap(message).with_gap_details(|gap| gap.is_rollback = true)
            }
            Self::Incident
            | Self::RolledBack
            | Self::Decode(_)
            | Self::UnknownEvent(_)
            | Self::MissingTableMap => ConnectorError::gap(message),
        }
    }
}
