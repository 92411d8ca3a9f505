//! The external representation of a dead letter: one JSON document, format 1.
//!
//! The format is specified in `docs/formats/dead-letter.md`.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use hermod_sdk::{Message, Operation, OutputFormat, Text, parse_stored_json};
use serde::{Deserialize, Serialize};
use serde_json::{Value, value::RawValue};

use super::{DeadLetter, DeadLetterEntry, DeadLetterOrigin, record};
use crate::storage::wire::WireError;

const FORMAT: u32 = 1;

/// The state of a dead letter, as recorded in its document.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ExportedLetterState {
    /// Not yet replayed or discarded.
    Open,
    /// Taken over by another node.
    Taken,
    /// Replayed or discarded. Targets that support deletes remove the document.
    Closed,
}

impl ExportedLetterState {
    /// Returns the name used in documents.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Taken => "taken",
            Self::Closed => "closed",
        }
    }
}

/// An exported dead letter, for deserialization.
#[derive(Deserialize)]
pub(crate) struct DeadLetterDocument {
    hermod_dead_letter: u32,
    pub(crate) state: ExportedLetterState,
    pub(crate) workflow: String,
    pub(crate) node: String,
    pub(crate) number: u64,
    first_time_ms: Option<i64>,
    attempts: Option<u32>,
    record: Option<String>,
}

/// An exported dead letter, for serialization.
#[derive(Serialize)]
struct DeadLetterDocumentRef<'a> {
    hermod_dead_letter: u32,
    state: ExportedLetterState,
    workflow: &'a str,
    node: &'a str,
    number: u64,
    #[serde(flatten)]
    details: Option<OpenLetterDetails<'a>>,
}

/// Fields that only an open dead letter has.
#[derive(Serialize)]
struct OpenLetterDetails<'a> {
    time_ms: i64,
    first_time_ms: i64,
    attempts: u32,
    kind: &'a str,
    reason: &'a str,
    failed_at: &'a DeadLetterOrigin,
    sinks: Vec<&'a str>,
    message: Value,
    /// The log record in base64, so that the round trip is lossless.
    record: String,
}

/// An error reading an exported dead letter.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DeadLetterDocumentError {
    #[error("not a dead-letter document: {0}")]
    Json(#[from] serde_json::Error),
    #[error("the document has format {0}, but this version supports only format {FORMAT}")]
    UnsupportedFormat(u32),
    #[error("the `record` field is missing or corrupt")]
    Record,
    #[error(transparent)]
    Wire(#[from] WireError),
}

/// Returns the ID prefix of a workflow's dead letters.
pub(crate) fn prefix(workflow: &str) -> String {
    format!("{workflow}/")
}

/// Returns the ID of a dead letter. A node's IDs sort in sequence order.
pub(crate) fn document_id(workflow: &str, node: &str, number: u64) -> Text {
    format!("{workflow}/{node}/{number:020}").into()
}

/// Identifies a dead letter by workflow, node and sequence number.
pub(crate) struct DeadLetterRef<'a> {
    pub(crate) workflow: &'a str,
    pub(crate) node: &'a str,
    pub(crate) number: u64,
}

impl DeadLetterRef<'_> {
    fn message(
        &self,
        state: ExportedLetterState,
        details: Option<OpenLetterDetails<'_>>,
    ) -> Message {
        let Self {
            workflow,
            node,
            number,
        } = *self;
        let document = DeadLetterDocumentRef {
            hermod_dead_letter: FORMAT,
            state,
            workflow,
            node,
            number,
            details,
        };
        let id = document_id(workflow, node, number);
        let payload = serde_json::to_vec(&document).unwrap_or_default();
        let mut message = Message::new(id.clone(), payload).with_table("dead_letters");
        message.key = Some(id.into_bytes());
        message.operation = match state {
            ExportedLetterState::Open => Operation::Create,
            ExportedLetterState::Taken => Operation::Update,
            ExportedLetterState::Closed => Operation::Delete,
        };
        message
    }

    /// Returns the message that exports an open dead letter to a sink.
    pub(crate) fn open(&self, dead_letter: &DeadLetter) -> Message {
        let mut encoded = Vec::new();
        record::encode(&dead_letter.clone().into(), &mut encoded);
        let message = OutputFormat::Json.body(&dead_letter.message);
        let details = OpenLetterDetails {
            time_ms: dead_letter.time_ms,
            first_time_ms: dead_letter.first_ms(),
            attempts: dead_letter.total_attempts(),
            kind: &dead_letter.kind,
            reason: &dead_letter.reason,
            failed_at: &dead_letter.origin,
            sinks: dead_letter.sinks.iter().map(|sink| &**sink).collect(),
            message: parse_stored_json(&message).unwrap_or_default(),
            record: STANDARD.encode(encoded),
        };
        self.message(ExportedLetterState::Open, Some(details))
    }

    /// Returns the message that marks the dead letter as taken over by another node.
    pub(crate) fn taken(&self) -> Message {
        self.message(ExportedLetterState::Taken, None)
    }

    /// Returns the message that deletes the dead letter from a sink.
    pub(crate) fn closed(&self) -> Message {
        self.message(ExportedLetterState::Closed, None)
    }
}

impl DeadLetterDocument {
    /// Parses a document, including one that the sink wrapped in a message envelope.
    pub(crate) fn parse(bytes: &[u8]) -> Result<Self, DeadLetterDocumentError> {
        #[derive(Deserialize)]
        struct WrappedDocument<'a> {
            #[serde(borrow)]
            payload: &'a RawValue,
        }
        let document: Self = match serde_json::from_slice(bytes) {
            Ok(document) => document,
            Err(error) => match serde_json::from_slice::<WrappedDocument<'_>>(bytes) {
                Ok(wrapped) => serde_json::from_str(wrapped.payload.get())?,
                Err(_) => return Err(error.into()),
            },
        };
        if document.hermod_dead_letter > FORMAT {
            return Err(DeadLetterDocumentError::UnsupportedFormat(
                document.hermod_dead_letter,
            ));
        }
        Ok(document)
    }

    /// Converts the document to a local dead letter, preserving the first failure time and the
    /// attempt count.
    pub(crate) fn entry(&self) -> Result<DeadLetterEntry, DeadLetterDocumentError> {
        let encoded = self
            .record
            .as_ref()
            .ok_or(DeadLetterDocumentError::Record)?;
        let encoded = STANDARD
            .decode(encoded)
            .map_err(|_| DeadLetterDocumentError::Record)?;
        let entry = record::decode(&Bytes::from(encoded))?;
        Ok(DeadLetterEntry {
            time_ms: self.first_time_ms.unwrap_or(entry.time_ms),
            attempts: self.attempts.unwrap_or(entry.attempts),
            // Sequence numbers are local to the node that wrote them.
            replay_of: None,
            ..entry
        })
    }
}

impl From<DeadLetter> for DeadLetterEntry {
    fn from(dead_letter: DeadLetter) -> Self {
        Self {
            message: dead_letter.message,
            origin: dead_letter.origin,
            sinks: dead_letter.sinks,
            kind: dead_letter.kind,
            reason: dead_letter.reason,
            attempts: dead_letter.attempts,
            time_ms: dead_letter.time_ms,
            replay_of: dead_letter.replay_of,
            buffer_seq: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{dead_letter::DeadLetterState, storage::envelope::ReplayOf};

    fn dead_letter() -> DeadLetter {
        let mut message = Message::new("7", r#"{"n": 1.50, "t": "é"}"#).with_key(vec![0xff, 0]);
        message.metadata.set("content_type", "application/json");
        DeadLetter {
            seq: 17,
            message,
            reason: "column `n` is too narrow".to_owned(),
            origin: DeadLetterOrigin::Sink("lake".into()),
            sinks: vec!["lake".into()],
            kind: "rejected".into(),
            attempts: 4,
            time_ms: 1_767_225_600_000,
            state: DeadLetterState::Open,
            replay_of: Some(ReplayOf {
                seq: 3,
                attempts: 8,
                first_ms: Some(1_767_225_000_000),
            }),
        }
    }

    #[test]
    fn round_trips_even_if_target_reformats_json() {
        let id_parts = DeadLetterRef {
            workflow: "w",
            node: "node",
            number: 17,
        };
        let message = id_parts.open(&dead_letter());
        assert_eq!(&*message.id, "w/node/00000000000000000017");
        let value: serde_json::Value = serde_json::from_slice(&message.payload.bytes()).unwrap();
        assert_eq!(value["message"]["payload"]["t"], "é");
        assert_eq!(
            value["failed_at"],
            serde_json::json!({"at": "sink", "id": "lake"})
        );
        let reformatted = serde_json::to_vec_pretty(&value).unwrap();
        let encoded = OutputFormat::Json.body(&message);
        for text in [&reformatted[..], &encoded] {
            let document = DeadLetterDocument::parse(text).unwrap();
            assert_eq!(
                (document.state, document.number),
                (ExportedLetterState::Open, 17)
            );
            let entry = document.entry().unwrap();
            assert_eq!(entry.message, dead_letter().message);
            assert_eq!((entry.time_ms, entry.attempts), (1_767_225_000_000, 12));
            assert_eq!(
                (entry.replay_of, &*entry.reason),
                (None, "column `n` is too narrow")
            );
        }
    }

    #[test]
    fn rejects_foreign_documents_with_reason() {
        for (text, expected) in [
            ("{}", "not a dead-letter document"),
            (
                r#"{"hermod_dead_letter":2,"state":"open","workflow":"w","node":"n","number":1}"#,
                "the document has format 2",
            ),
        ] {
            let error = DeadLetterDocument::parse(text.as_bytes())
                .err()
                .unwrap()
                .to_string();
            assert!(error.starts_with(expected), "{error}");
        }
        let open =
            r#"{"hermod_dead_letter":1,"state":"open","workflow":"w","node":"n","number":1}"#;
        let document = DeadLetterDocument::parse(open.as_bytes()).unwrap();
        assert_eq!(
            document.entry().unwrap_err().to_string(),
            "the `record` field is missing or corrupt"
        );
    }
}
