//! What the answer to a bulk request says of each message.

use hermod_sdk::Outcome;
use serde::Deserialize;

use super::change::{Change, Target};

/// How much of the cluster's own words is kept.
const WORDS_CHARS_MAX: usize = 500;

/// An answer to a bulk request.
#[derive(Deserialize)]
pub(super) struct Reply {
    items: Vec<Item>,
}

/// An item, under the name of what was asked for.
#[derive(Deserialize)]
struct Item {
    #[serde(alias = "create", alias = "delete", alias = "update")]
    index: Fate,
}

#[derive(Deserialize)]
struct Fate {
    status: u16,
    error: Option<Cause>,
}

/// Why something was refused, as the cluster says it.
#[derive(Deserialize)]
#[serde(from = "Told")]
pub(super) struct Cause {
    kind: String,
    reason: String,
    because: Option<Box<Cause>>,
}

/// What some proxies and old versions say is text alone.
#[derive(Deserialize)]
#[serde(untagged)]
enum Told {
    Cause {
        #[serde(rename = "type")]
        kind: String,
        reason: Option<String>,
        caused_by: Option<Box<Cause>>,
    },
    Text(String),
    Other(serde::de::IgnoredAny),
}

impl From<Told> for Cause {
    fn from(told: Told) -> Self {
        let (kind, reason, because) = match told {
            Told::Cause {
                kind,
                reason,
                caused_by,
            } => (kind, reason.unwrap_or_default(), caused_by),
            Told::Text(text) => (String::new(), text, None),
            Told::Other(_) => (String::new(), String::new(), None),
        };
        Self {
            kind,
            reason,
            because,
        }
    }
}

impl Cause {
    /// Returns the reason with those behind it, cut to a length that people read.
    pub(super) fn words(&self) -> String {
        let mut words = String::new();
        let mut next = Some(self);
        while let Some(cause) = next {
            // The place in the text that was parsed stands on a line of its own.
            let reason = cause.reason.lines().next().unwrap_or_default();
            let reason = if reason.is_empty() {
                &cause.kind
            } else {
                reason
            };
            if !words.contains(reason) {
                words.push_str(if words.is_empty() { "" } else { ": " });
                words.push_str(reason);
            }
            next = cause.because.as_deref();
        }
        if let Some((end, _)) = words.char_indices().nth(WORDS_CHARS_MAX) {
            words.truncate(end);
            words.push('…');
        }
        words
    }

    /// Whether it is of a kind, as the cluster names it.
    pub(super) fn is(&self, kind: &str) -> bool {
        self.kind == kind
    }

    fn says(&self, part: &str) -> bool {
        self.reason.contains(part) || self.because.as_ref().is_some_and(|cause| cause.says(part))
    }
}

impl Reply {
    /// Reads an answer to so many items; nothing if it is none.
    pub(super) fn read(body: &[u8], count: usize) -> Option<Self> {
        let reply = serde_json::from_slice::<Self>(body).ok()?;
        (reply.items.len() == count).then_some(reply)
    }

    /// Returns what became of each change (I3).
    pub(super) fn outcomes<'a>(
        self,
        target: &'a Target,
        changes: &'a [Change<'_>],
    ) -> impl Iterator<Item = Outcome> + use<'a> {
        let fates = self.items.into_iter().map(|item| item.index);
        fates.zip(changes).map(|(fate, change)| match &fate.error {
            // A delete of what is not there is a 404 without an error.
            None if fate.status < 300 || fate.status == 404 => Outcome::Written,
            None => retry(format!(
                "the cluster has answered {} and no reason",
                fate.status
            )),
            Some(cause) => refusal(fate.status, cause, target, change),
        })
    }
}

fn retry(reason: String) -> Outcome {
    Outcome::Retry {
        reason,
        after: None,
    }
}

/// Says what becomes of a message that was refused: whether it is at fault itself, the index, or the moment.
fn refusal(status: u16, cause: &Cause, target: &Target, change: &Change<'_>) -> Outcome {
    let Change { index, id, .. } = change;
    let words = cause.words();
    if status == 409 && target.only_adds() {
        // The id is the message's own: it was written before, and the answer got lost.
        return Outcome::Written;
    }
    if status == 409 {
        let version = change.version.unwrap_or_default();
        return Outcome::Rejected {
            reason: format!(
                "`{index}` holds a newer version of `{id}` than this change has, which is {version}: {words}; something else writes this \
                 document, or the index was taken over from elsewhere; to mend it: write into a new index, or set `versions: false`"
            ),
        };
    }
    let is_full = cause.says("flood-stage")
        || cause.says("read-only-allow-delete")
        || cause.says("read-only / allow delete");
    let of_index = match &*cause.kind {
        "cluster_block_exception" if is_full => {
            Some("the cluster's disk is full, and the index takes nothing until there is room".to_owned())
        }
        "index_not_found_exception" => {
            let mend = "the index is not there, and the cluster makes none by itself; make it, or check `index`";
            if target.index.fixed().is_none() {
                // Other messages have other indexes, which must not wait for it.
                return Outcome::Rejected { reason: format!("`{index}`: {mend}: {words}") };
            }
            Some(mend.to_owned())
        }
        "index_closed_exception" => Some("the index is closed; to mend it: POST INDEX/_open".replace("INDEX", index)),
        "validation_exception" if cause.says("maximum") => {
            Some("the cluster has as many shards as it may have; delete old indexes, or raise `cluster.max_shards_per_node`".to_owned())
        }
        "illegal_argument_exception" if cause.says("op_type of create") => {
            Some("it is a data stream; set `operation: create`".to_owned())
        }
        "illegal_argument_exception" if cause.says("no write index") => {
            Some("the alias has several indexes, and none of them is its write index".to_owned())
        }
        "illegal_argument_exception" if cause.says("pipeline with id") => Some("check `pipeline`".to_owned()),
        "resource_already_exists_exception" => Some("the index is being made".to_owned()),
        _ if matches!(status, 401 | 403) => Some("the user lacks a right, or the index is blocked".to_owned()),
        _ if matches!(status, 408 | 429) || status >= 500 => Some("the cluster takes no more at the moment".to_owned()),
        _ => None,
    };
    if let Some(what) = of_index {
        return retry(format!("`{index}`: {what}: {words}"));
    }
    let mend = if cause.says("Limit of total fields") {
        "; to mend it: raise `index.mapping.total_fields.limit`, or have fewer different fields"
    } else {
        ""
    };
    Outcome::Rejected {
        reason: format!("`{index}` refuses the document `{id}`: {words}{mend}"),
    }
}

#[cfg(test)]
mod tests;
