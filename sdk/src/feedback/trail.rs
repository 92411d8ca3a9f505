//! Follows a workflow's output back into the workflow.
//!
//! A trail lists the sinks that data has passed through. A sink leaves one on each dataset that it
//! writes, and the source copies it to the messages that it reads there. It is kept in their metadata,
//! so that it outlasts a restart and a step that renames the table.

use std::collections::{BTreeMap, HashMap};

use super::DatasetName;
use crate::{Message, Operation, Text};

/// The metadata key of a message's trail.
const TRAIL: &str = "_hermod_written_by";

/// At least this many recently written datasets are remembered, and at most twice as many (I9).
const DATASETS_MAX: usize = 10_000;

/// How often data has passed through each sink.
type Trail = BTreeMap<String, u8>;

/// The trails of the datasets that a workflow has written in this run.
#[derive(Default)]
pub(super) struct OutputTrails {
    recent: HashMap<DatasetName, Trail>,
    older: HashMap<DatasetName, Trail>,
}

impl OutputTrails {
    /// Records that a sink writes a message to a dataset.
    pub(super) fn record(&mut self, dataset: DatasetName, message: &Message, sink: &str) {
        let mut trail = trail_of(message);
        let passes = trail.entry(sink.to_owned()).or_default();
        *passes = passes.saturating_add(1);
        for (sink, earlier) in self.get(&dataset).into_iter().flatten() {
            let passes = trail.entry(sink.clone()).or_default();
            *passes = (*passes).max(*earlier);
        }

        if self.recent.len() >= DATASETS_MAX {
            self.older = std::mem::take(&mut self.recent);
        }
        self.recent.insert(dataset, trail);
    }

    /// Gives a message the trail of the dataset that it was read from.
    pub(super) fn mark(&self, origin: &DatasetName, message: &mut Message) {
        if let Some(trail) = self.get(origin) {
            let text = Text::from(serde_json::json!(trail).to_string());
            message.metadata.set(TRAIL, text);
        }
    }

    fn get(&self, dataset: &DatasetName) -> Option<&Trail> {
        self.recent.get(dataset).or_else(|| self.older.get(dataset))
    }
}

/// Returns whether a message is an event of a table that the sink has written. Such events bypass
/// the filter that keeps the table's rows out, and would create a copy of the copy.
pub(super) fn is_own_table_event(message: &Message, sink: &str) -> bool {
    message.table_event().is_some() && trail_of(message).contains_key(sink)
}

/// Returns whether a message is a sink's own output that has come back to it.
pub(super) fn is_looping(message: &Message, sink: &str) -> bool {
    // A delete can bypass the filter that prevents the loop. It finds no row then, so it counts only
    // when it comes back a second time.
    let may_bypass = message.operation == Operation::Delete;
    trail_of(message)
        .get(sink)
        .is_some_and(|passes| *passes > u8::from(may_bypass))
}

fn trail_of(message: &Message) -> Trail {
    message
        .metadata
        .get(TRAIL)
        .and_then(|text| serde_json::from_str(text).ok())
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(trails: &OutputTrails, dataset: &str) -> Message {
        let mut message = Message::new("1", "{}");
        trails.mark(&DatasetName::new(dataset), &mut message);
        message
    }

    fn copy(trails: &mut OutputTrails, from: &str, sink: &str, to: &str) {
        let message = read(trails, from);
        assert!(!is_looping(&message, sink));
        trails.record(DatasetName::new(to), &message, sink);
    }

    #[test]
    fn output_may_reach_another_sink_but_not_come_back_through_it() {
        let mut trails = OutputTrails::default();
        copy(&mut trails, "orders", "first", "copies");
        copy(&mut trails, "copies", "second", "archive");
        copy(&mut trails, "orders", "second", "archive");

        assert!(is_looping(&read(&trails, "copies"), "first"));
        assert!(is_looping(&read(&trails, "archive"), "first"));
    }

    #[test]
    fn i9_only_the_oldest_datasets_are_forgotten() {
        let mut trails = OutputTrails::default();
        for number in 0..=2 * DATASETS_MAX {
            copy(&mut trails, "orders", "out", &number.to_string());
        }

        assert!(!is_looping(&read(&trails, "0"), "out"));
        assert!(is_looping(&read(&trails, &DATASETS_MAX.to_string()), "out"));
    }
}
