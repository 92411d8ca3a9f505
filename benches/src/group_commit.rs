//! Group commit for any target that can write and sync: one thread commits the records that
//! accumulated during the previous commit.

use std::{
    mem,
    sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError},
    thread::{self, JoinHandle, Thread},
};

/// A target that makes groups of records durable.
pub(crate) trait CommitTarget: Send + 'static {
    /// Appends a record to a pending group.
    fn append_to_group(group: &mut Vec<u8>, record: &[u8]);

    /// Makes a group durable.
    fn commit(&mut self, group: &[u8]) -> anyhow::Result<()>;
}

/// Handle to the commit thread. [`GroupCommitter::finish`] stops and joins it.
pub(crate) struct GroupCommitter<C> {
    shared: Arc<GroupCommitShared>,
    writer: JoinHandle<anyhow::Result<C>>,
}

/// Handle for appending records.
#[derive(Clone)]
pub(crate) struct RecordSubmitter {
    shared: Arc<GroupCommitShared>,
}

struct GroupCommitShared {
    append_to_group: fn(&mut Vec<u8>, &[u8]),
    state: Mutex<GroupCommitState>,
    work_available: Condvar,
}

#[derive(Default)]
struct GroupCommitState {
    group: Vec<u8>,
    /// Total number of records appended.
    appended: u64,
    /// Number of appended records that are durable.
    durable: u64,
    waiting: Vec<Thread>,
    writer_is_idle: bool,
    closed: bool,
    failed: bool,
}

impl GroupCommitShared {
    fn state(&self) -> MutexGuard<'_, GroupCommitState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<C: CommitTarget> GroupCommitter<C> {
    pub(crate) fn start(target: C) -> Self {
        let shared = Arc::new(GroupCommitShared {
            append_to_group: C::append_to_group,
            state: Mutex::default(),
            work_available: Condvar::new(),
        });
        let writer_shared = shared.clone();
        let writer = thread::spawn(move || writer_shared.commit(target));
        Self { shared, writer }
    }

    pub(crate) fn submitter(&self) -> RecordSubmitter {
        RecordSubmitter {
            shared: self.shared.clone(),
        }
    }

    /// Stops the thread and returns the commit target.
    pub(crate) fn finish(self) -> anyhow::Result<C> {
        self.shared.state().closed = true;
        self.shared.work_available.notify_one();
        self.writer
            .join()
            .map_err(|_| anyhow::anyhow!("the writer panicked"))?
    }
}

impl RecordSubmitter {
    /// Appends a record and returns the total appended so far. The record is not durable yet.
    pub(crate) fn append(&self, record: &[u8]) -> u64 {
        let mut state = self.shared.state();
        (self.shared.append_to_group)(&mut state.group, record);
        state.appended += 1;
        let appended = state.appended;
        let must_wake = mem::take(&mut state.writer_is_idle);
        drop(state);
        if must_wake {
            self.shared.work_available.notify_one();
        }
        appended
    }

    /// Blocks until at least `count` records are durable and returns the durable count.
    pub(crate) fn wait(&self, count: u64) -> u64 {
        loop {
            let mut state = self.shared.state();
            if state.durable >= count {
                return state.durable;
            }
            assert!(!state.failed, "a group commit failed");
            state.waiting.push(thread::current());
            drop(state);
            thread::park();
        }
    }
}

impl GroupCommitShared {
    fn commit<C: CommitTarget>(&self, target: C) -> anyhow::Result<C> {
        let result = self.commit_groups(target);
        if result.is_err() {
            let mut state = self.state();
            state.failed = true;
            state.waiting.drain(..).for_each(|thread| thread.unpark());
        }
        result
    }

    fn commit_groups<C: CommitTarget>(&self, mut target: C) -> anyhow::Result<C> {
        let (mut group, mut waiters) = (Vec::new(), Vec::new());
        loop {
            let mut state = self.state();
            while state.group.is_empty() {
                if state.closed {
                    return Ok(target);
                }
                state.writer_is_idle = true;
                state = self
                    .work_available
                    .wait(state)
                    .unwrap_or_else(PoisonError::into_inner);
            }
            state.writer_is_idle = false;
            mem::swap(&mut group, &mut state.group);
            let appended = state.appended;
            drop(state);
            target.commit(&group)?;
            group.clear();
            let mut state = self.state();
            state.durable = appended;
            mem::swap(&mut waiters, &mut state.waiting);
            drop(state);
            waiters.drain(..).for_each(|thread| thread.unpark());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Records every committed group.
    struct RecordingTarget(Vec<Vec<u8>>);

    impl CommitTarget for RecordingTarget {
        fn append_to_group(group: &mut Vec<u8>, record: &[u8]) {
            group.extend_from_slice(record);
        }

        fn commit(&mut self, group: &[u8]) -> anyhow::Result<()> {
            anyhow::ensure!(group != b"bad");
            self.0.push(group.to_vec());
            Ok(())
        }
    }

    #[test]
    fn commits_each_record_exactly_once() {
        let committer = GroupCommitter::start(RecordingTarget(Vec::new()));
        thread::scope(|scope| {
            for n in 0..8_u8 {
                let submitter = committer.submitter();
                scope.spawn(move || {
                    for _ in 0..50 {
                        let appended = submitter.append(&[n]);
                        assert!(submitter.wait(appended) >= appended);
                    }
                });
            }
        });
        let mut written = committer.finish().unwrap().0.concat();
        written.sort_unstable();
        let expected: Vec<u8> = (0..8).flat_map(|n| [n; 50]).collect();
        assert_eq!(written, expected);
    }

    #[test]
    fn finish_reports_failed_commit() {
        let committer = GroupCommitter::start(RecordingTarget(Vec::new()));
        committer.submitter().append(b"bad");
        assert!(committer.finish().is_err());
    }
}
