//! The former IDs of a workflow's sinks.
//!
//! Dead letters, replays and streams of parked records name their sink and cannot be changed, so they
//! are read through this list. Once another sink has taken a former ID, only older records have the
//! former meaning.

use hermod_sdk::{Message, Text};
use hermod_wal::{Batch, Log};
use serde::{Deserialize, Serialize};

use super::keys;

/// Starts the metadata key that marks a message as overtaken in a sink. The ID of the sink follows.
pub(crate) const NEWER_ROW_MARK: &str = "_hermod_newer_row/";

/// The most renames that are remembered (I9).
const RENAMES_MAX: usize = 100;

/// Oldest first.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct SinkRenames(Vec<SinkRename>);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct SinkRename {
    from: Text,
    /// The sink's latest ID.
    to: Text,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    reused: Option<IdReuse>,
}

/// When a new sink has taken a former ID.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct IdReuse {
    pub(crate) at_ms: i64,
    /// The name of the buffer, and where it ended.
    pub(crate) stream: Text,
    pub(crate) end: u64,
}

impl SinkRenames {
    pub(crate) fn read(log: &Log, workflow: &str) -> Self {
        let Some(bytes) = log.register(&keys::sink_renames(workflow)) else {
            return Self::default();
        };
        serde_json::from_slice(&bytes)
            .inspect_err(|error| tracing::error!(workflow, %error, "ignoring corrupt sink renames"))
            .unwrap_or_default()
    }

    pub(crate) fn record(&self, workflow: &str, batch: &mut Batch) {
        let name = keys::sink_renames(workflow);
        if self.is_empty() {
            batch.unset(&name);
        } else {
            batch.set(&name, &serde_json::to_vec(self).expect("IDs are strings"));
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn add(&mut self, from: &Text, to: &Text) {
        for earlier in self.0.iter_mut().filter(|earlier| earlier.to == *from) {
            earlier.to = to.clone();
        }
        let rename = SinkRename {
            from: from.clone(),
            to: to.clone(),
            reused: None,
        };
        if !self.0.contains(&rename) {
            self.0.push(rename);
        }

        self.0.retain(|rename| rename.from != rename.to);
        self.0.drain(..self.0.len().saturating_sub(RENAMES_MAX));
    }

    /// Notes that these IDs belong to sinks from now on.
    pub(crate) fn reuse(&mut self, is_in_use: impl Fn(&Text) -> bool, now: &IdReuse) {
        for rename in self.0.iter_mut().filter(|rename| is_in_use(&rename.from)) {
            rename.reused.get_or_insert_with(|| now.clone());
        }
    }

    /// Returns each former ID that no sink has taken since, with the latest ID.
    pub(crate) fn vacant(&self) -> impl Iterator<Item = (&Text, &Text)> {
        let vacant = self.0.iter().filter(|rename| rename.reused.is_none());
        vacant.map(|rename| (&rename.from, &rename.to))
    }

    /// Returns the sink that a stream of parked records belongs to, given the ID in its name.
    pub(crate) fn of_parked<'a>(&'a self, id: &'a str) -> &'a str {
        self.find(id, |_| false).map_or(id, |latest| latest)
    }

    /// Returns the latest ID, if a dead letter of that time has a former one.
    pub(crate) fn of_dead_letter(&self, id: &str, time_ms: i64) -> Option<&Text> {
        self.find(id, |reuse| time_ms < reuse.at_ms)
    }

    /// The same for a replay in a buffer.
    pub(crate) fn of_replay(&self, id: &str, stream: &str, seq: u64) -> Option<&Text> {
        self.find(id, |reuse| *reuse.stream == *stream && seq < reuse.end)
    }

    fn find(&self, id: &str, precedes: impl Fn(&IdReuse) -> bool) -> Option<&Text> {
        self.0
            .iter()
            .find(|rename| *rename.from == *id && rename.reused.as_ref().is_none_or(&precedes))
            .map(|rename| &rename.to)
    }
}

/// Replaces the former IDs among a message's sinks.
pub(crate) fn readdress<'a>(
    sinks: &mut [Text],
    message: &mut Message,
    latest_id: impl Fn(&str) -> Option<&'a Text>,
) {
    for sink in sinks {
        let Some(latest) = latest_id(sink) else {
            continue;
        };
        let mark = format!("{NEWER_ROW_MARK}{sink}");
        if let Some(policy) = message.metadata.get(&mark).map(ToString::to_string) {
            message.metadata.remove(&mark);
            message
                .metadata
                .set(format!("{NEWER_ROW_MARK}{latest}"), policy);
        }
        *sink = latest.clone();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i16_a_former_id_means_its_latest_one_until_it_is_taken() {
        let [a, b, c] = ["a", "b", "c"].map(Text::from_static);
        let mut renames = SinkRenames::default();
        renames.add(&a, &b);
        renames.add(&b, &c);
        assert_eq!(["a", "b"].map(|id| renames.of_parked(id)), ["c", "c"]);

        let now = IdReuse {
            at_ms: 100,
            stream: "buffer".into(),
            end: 7,
        };
        renames.reuse(|id| *id == a, &now);
        assert_eq!(renames.of_parked("a"), "a");
        assert_eq!(renames.of_dead_letter("a", 99), Some(&c));
        assert_eq!(renames.of_dead_letter("a", 100), None);
        assert_eq!(renames.of_replay("a", "buffer", 6), Some(&c));
        assert_eq!(renames.of_replay("a", "buffer", 7), None);
        assert_eq!(renames.of_replay("a", "another", 6), None);

        renames.add(&c, &b);
        assert_eq!(["b", "c"].map(|id| renames.of_parked(id)), ["b", "b"]);
    }
}
