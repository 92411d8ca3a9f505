//! Maps a bulk response to an outcome for each message.

use hermod_connectors_kit::outcome::retry_outcome;
use hermod_sdk::RecordOutcome;
use serde::Deserialize;

use super::change::{DocumentMapper, IndexChange};

/// Maximum length of the error text taken from the cluster.
const REASON_CHARS_MAX: usize = 500;

/// Response to a bulk request.
#[derive(Deserialize)]
pub(super) struct BulkResponse {
    items: Vec<BulkResponseItem>,
}

/// One response item, keyed by the name of its action.
#[derive(Deserialize)]
struct BulkResponseItem {
    #[serde(alias = "create", alias = "delete", alias = "update")]
    index: BulkItemResult,
}

#[derive(Deserialize)]
struct BulkItemResult {
    status: u16,
    error: Option<ElasticsearchErrorCause>,
}

/// An error reported by the cluster, with its chain of causes.
#[derive(Deserialize)]
#[serde(from = "RawErrorCause")]
pub(super) struct ElasticsearchErrorCause {
    kind: String,
    reason: String,
    because: Option<Box<ElasticsearchErrorCause>>,
}

/// Wire format of an error. Some proxies and older versions return a plain string.
#[derive(Deserialize)]
#[serde(untagged)]
enum RawErrorCause {
    Cause {
        #[serde(rename = "type")]
        kind: String,
        reason: Option<String>,
        caused_by: Option<Box<ElasticsearchErrorCause>>,
    },
    Text(String),
    Other(serde::de::IgnoredAny),
}

impl From<RawErrorCause> for ElasticsearchErrorCause {
    fn from(raw: RawErrorCause) -> Self {
        let (kind, reason, source) = match raw {
            RawErrorCause::Cause {
                kind,
                reason,
                caused_by,
            } => (kind, reason.unwrap_or_default(), caused_by),
            RawErrorCause::Text(text) => (String::new(), text, None),
            RawErrorCause::Other(_) => (String::new(), String::new(), None),
        };
        Self {
            kind,
            reason,
            because: source,
        }
    }
}

impl ElasticsearchErrorCause {
    /// Returns the reason followed by its causes, truncated to a readable length.
    pub(super) fn describe(&self) -> String {
        let mut description = String::new();
        let mut next = Some(self);
        while let Some(cause) = next {
            // Keep only the first line. Parse errors put the input position on a second one.
            let reason = cause.reason.lines().next().unwrap_or_default();
            let reason = if reason.is_empty() {
                &cause.kind
            } else {
                reason
            };
            if !description.contains(reason) {
                description.push_str(if description.is_empty() { "" } else { ": " });
                description.push_str(reason);
            }
            next = cause.because.as_deref();
        }
        if let Some((end, _)) = description.char_indices().nth(REASON_CHARS_MAX) {
            description.truncate(end);
            description.push('…');
        }
        description
    }

    /// Returns whether the error has the given Elasticsearch error type.
    pub(super) fn has_type(&self, kind: &str) -> bool {
        self.kind == kind
    }

    fn mentions(&self, fragment: &str) -> bool {
        self.reason.contains(fragment)
            || self
                .because
                .as_ref()
                .is_some_and(|cause| cause.mentions(fragment))
    }
}

impl BulkResponse {
    /// Parses a response. Returns `None` if it is invalid or does not have `count` items.
    pub(super) fn parse(body: &[u8], count: usize) -> Option<Self> {
        let reply = serde_json::from_slice::<Self>(body).ok()?;
        (reply.items.len() == count).then_some(reply)
    }

    /// Returns the outcome of each change (I3).
    pub(super) fn outcomes<'a>(
        self,
        mapper: &'a DocumentMapper,
        changes: &'a [IndexChange<'_>],
    ) -> impl Iterator<Item = RecordOutcome> + use<'a> {
        let results = self.items.into_iter().map(|item| item.index);
        results
            .zip(changes)
            .map(|(result, change)| match &result.error {
                // Deleting a missing document returns 404 without an error.
                None if result.status < 300 || result.status == 404 => RecordOutcome::Written,
                None => retry_outcome(format!(
                    "the cluster returned status {} without an error reason",
                    result.status
                )),
                Some(cause) => classify_error(result.status, cause, mapper, change),
            })
    }
}

/// Classifies a failed item by whether the cause is the message itself, the index, or a transient
/// condition.
fn classify_error(
    status: u16,
    cause: &ElasticsearchErrorCause,
    mapper: &DocumentMapper,
    change: &IndexChange<'_>,
) -> RecordOutcome {
    let IndexChange { index, id, .. } = change;
    let description = cause.describe();
    if status == 409 && mapper.is_append_only() {
        // The ID is unique to the message, so it was already written and the response was lost.
        return RecordOutcome::Written;
    }
    if status == 409 {
        let version = change.version.unwrap_or_default();
        return RecordOutcome::Rejected {
            reason: format!(
                "version conflict: `{index}` holds a newer version of `{id}` than this change's \
                 version {version}: {description}. Another writer updates this document, or the \
                 index was copied from elsewhere. Write to a new index, or set \
                 `versions: false`"
            ),
        };
    }
    let is_disk_full = cause.mentions("flood-stage")
        || cause.mentions("read-only-allow-delete")
        || cause.mentions("read-only / allow delete");
    let retry_reason = match &*cause.kind {
        "cluster_block_exception" if is_disk_full => Some(
            "the cluster's disk is full, and the index is read-only until space is freed"
                .to_owned(),
        ),
        "index_not_found_exception" => {
            let hint = "the index does not exist and automatic index creation is disabled. Create it, or check `index`";
            if mapper.index.fixed().is_none() {
                // Messages for other indexes must not be blocked by this one.
                return RecordOutcome::Rejected {
                    reason: format!("`{index}`: {hint}: {description}"),
                };
            }
            Some(hint.to_owned())
        }
        "index_closed_exception" => {
            Some("the index is closed. To fix it: POST INDEX/_open".replace("INDEX", index))
        }
        "validation_exception" if cause.mentions("maximum") => Some(
            "the cluster has reached its shard limit. Delete old indexes, or raise \
             `cluster.max_shards_per_node`"
                .to_owned(),
        ),
        "illegal_argument_exception" if cause.mentions("op_type of create") => {
            Some("the target is a data stream. Set `operation: create`".to_owned())
        }
        "illegal_argument_exception" if cause.mentions("no write index") => {
            Some("the alias points to several indexes and has no write index".to_owned())
        }
        "illegal_argument_exception" if cause.mentions("pipeline with id") => {
            Some("check `pipeline`".to_owned())
        }
        "resource_already_exists_exception" => Some("the index is being created".to_owned()),
        _ if matches!(status, 401 | 403) => {
            Some("the user lacks a required privilege, or the index is blocked".to_owned())
        }
        _ if matches!(status, 408 | 429) || status >= 500 => {
            Some("the cluster is overloaded or temporarily unavailable".to_owned())
        }
        _ => None,
    };
    if let Some(reason) = retry_reason {
        return retry_outcome(format!("`{index}`: {reason}: {description}"));
    }
    let hint = if cause.mentions("Limit of total fields") {
        ". To fix it: raise `index.mapping.total_fields.limit`, or use fewer distinct fields"
    } else {
        ""
    };
    RecordOutcome::Rejected {
        reason: format!("`{index}` rejected document `{id}`: {description}{hint}"),
    }
}

#[cfg(test)]
mod tests;
