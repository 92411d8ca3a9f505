//! Keeps the [intents](hermod_sdk::internal::IntentLog) of sinks in the directory of the node's log.
//!
//! They are not in the log itself, because a sink would then wait for a sync before each write.

mod files;

use std::{
    collections::HashMap,
    sync::{Arc, Weak},
};

use hermod_sdk::fingerprint;

use crate::{
    plan::ExecutionPlan,
    primitives::{directory::OpenDirectory, mutex::Mutex},
};

pub(crate) use files::IntentFiles;

/// The intent logs of all sinks of an engine.
pub(crate) struct IntentDirectory {
    log_dir: Arc<OpenDirectory>,
    /// By name. A new run shares its files with an aborted one whose last calls are still running.
    open: Mutex<HashMap<String, Weak<IntentFiles>>>,
}

/// The intent logs of one run, by sink.
#[derive(Clone, Default)]
pub(crate) struct SinkIntents(Arc<[Option<Arc<IntentFiles>>]>);

impl IntentDirectory {
    pub(crate) fn new(log_dir: Arc<OpenDirectory>) -> Arc<Self> {
        Arc::new(Self {
            log_dir,
            open: Mutex::default(),
        })
    }

    /// Returns the logs of the sinks that use one. `cursors` are their stored cursors in `stream`.
    pub(crate) fn open(&self, plan: &ExecutionPlan, stream: &str, cursors: &[u64]) -> SinkIntents {
        let mut open = self.open.lock();
        open.retain(|_, files| files.strong_count() > 0);

        let logs = plan.sinks.iter().zip(cursors).map(|(sink, cursor)| {
            sink.factory.terms().logs_intents.then(|| {
                let owner = fingerprint(format!("{stream}/{}", sink.id).as_bytes());
                let name = format!("{}{owner:016x}", name_prefix(&plan.id));
                open.get(&name).and_then(Weak::upgrade).unwrap_or_else(|| {
                    let files = Arc::new(IntentFiles::new(self.log_dir.clone(), &name, *cursor));
                    open.insert(name, Arc::downgrade(&files));
                    files
                })
            })
        });
        SinkIntents(logs.collect())
    }

    /// Removes the files of a workflow that no run uses, such as those of a former sink or buffer.
    pub(crate) fn remove_unused(&self, workflow: &str) {
        let open = self.open.lock();
        let prefix = name_prefix(workflow);

        for file in self.log_dir.names().unwrap_or_default() {
            if let Some((name, _)) = file.split_once('.')
                && name.starts_with(&prefix)
                && open.get(name).is_none_or(|files| files.strong_count() == 0)
                && let Err(error) = self.log_dir.remove(&file)
            {
                let path = self.log_dir.path_of(&file);
                tracing::warn!(path = %path.display(), %error, "cannot remove an unused file");
            }
        }
    }
}

impl SinkIntents {
    pub(crate) fn of_sink(&self, index: usize) -> Option<Arc<IntentFiles>> {
        self.0.get(index)?.clone()
    }

    /// Drops the intents that the stored cursors have passed.
    pub(crate) async fn trim(&self, cursors: &[u64]) {
        for (files, cursor) in self.0.iter().zip(cursors.iter().copied()) {
            if let Some(files) = files.clone() {
                // The next checkpoint trims whatever this one has left.
                drop(tokio::task::spawn_blocking(move || files.trim(cursor)).await);
            }
        }
    }
}

fn name_prefix(workflow: &str) -> String {
    format!("intents-{:016x}-", fingerprint(workflow.as_bytes()))
}
