//! Extracts from a message what the cells of its row borrow.

use bytes::Bytes;
use hermod_sdk::{Message, Operation};

use super::{DecodeFindings, SqlTableMapping};
use crate::sink::{
    model::config::SqlMapping,
    rows::{
        change::SqlRowChange,
        selection::{SelectedValue, SelectionError, select_values},
    },
};

/// The part of a message that holds its row.
pub(crate) enum RowBody {
    /// The payload or document. For a delete, this may be the before image.
    Encoded(Bytes),
    /// The values for a configured table.
    Selected(Result<Vec<SelectedValue>, SelectionError>),
}

impl SqlTableMapping {
    pub(crate) fn body(&self, message: &Message) -> RowBody {
        if let Some(configured) = &self.configured {
            return RowBody::Selected(select_values(configured, message, self.rejects_deletes));
        }

        RowBody::Encoded(match &message.before {
            _ if self.kind == SqlMapping::Document => self.format.body(message),
            Some(before)
                if message.operation == Operation::Delete && message.payload.is_empty() =>
            {
                before.clone()
            }
            _ => message.payload.bytes(),
        })
    }

    /// Converts a message into a row change, or `None` if it has no effect. The error is the reason
    /// for rejecting the message. If needs are found, the change must not be written.
    pub(crate) fn decode_change<'a>(
        &'a self,
        message: &'a Message,
        body: &'a RowBody,
        findings: &mut DecodeFindings<'_>,
    ) -> Result<Option<SqlRowChange<'a>>, String> {
        match body {
            RowBody::Encoded(bytes) => self.parse_change(message, bytes, findings),
            RowBody::Selected(Ok(values)) => {
                self.note_unselected(message, findings.dropped_fields);
                self.selected_change(message, values, findings).map(Some)
            }
            RowBody::Selected(Err(error)) => Err(error.to_string()),
        }
    }
}
