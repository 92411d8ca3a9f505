//! Counts the dead letters that were replayed without a user's request, for the audit log.

use std::{collections::BTreeMap, mem};

use hermod_sdk::Text;
use serde::Serialize;

use crate::primitives::mutex::Mutex;

/// Why dead letters were replayed automatically.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ReplayTrigger {
    /// The workflow started.
    Startup,
    /// A former owner of the workflow handed them over.
    Handover,
    /// An outage of their sink ended.
    SinkRecovery,
}

/// Dead letters of one workflow that were replayed for the same reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AutomaticReplay {
    /// The workflow's ID.
    pub workflow: Text,
    /// Why they were replayed.
    pub trigger: ReplayTrigger,
    /// Their number.
    pub count: u64,
}

/// The replays that have not been taken yet. It has one entry per workflow and trigger (I9).
#[derive(Default)]
pub(crate) struct ReplayTally(Mutex<BTreeMap<(Text, ReplayTrigger), u64>>);

impl ReplayTally {
    pub(crate) fn add(&self, workflow: &Text, trigger: ReplayTrigger, count: u64) {
        if count > 0 {
            let mut counts = self.0.lock();
            *counts.entry((workflow.clone(), trigger)).or_default() += count;
        }
    }

    pub(crate) fn take(&self) -> Vec<AutomaticReplay> {
        let mut counts = self.0.lock();
        mem::take(&mut *counts)
            .into_iter()
            .map(|((workflow, trigger), count)| AutomaticReplay {
                workflow,
                trigger,
                count,
            })
            .collect()
    }
}
