//! I1: nothing is reported as durable before it is synced.

use std::future::Future;
use std::pin::pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use std::task::{Context, Poll, Wake, Waker};
use std::thread;
use std::time::Duration;

use crate::basics::{
    ALL, append, commit_batch, payloads, read_all, small_options, wait_until_written,
};
use hermod_testkit::{WAIT_TIMEOUT, wait_for};
use hermod_wal::disk::SimDisk;
use hermod_wal::{AppendError, Batch, LogOptions, LogWaitError, ReadVisibility, Seq, SyncPolicy};

#[derive(Default)]
struct WakeCounter(AtomicUsize);

impl Wake for WakeCounter {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, Ordering::SeqCst);
    }
}

#[test]
fn i1_ticket_is_never_ready_before_its_sync() {
    let disk = SimDisk::new(1);
    let log = disk.open_log(small_options()).unwrap();
    let a = log.stream("a").unwrap();
    append(&log, a, &[b"0"]);
    disk.hold_syncs(true);
    let mut batch = Batch::new();
    batch.append(a, b"1");
    batch.set("state", b"in flight");
    let ticket = log.append(batch).unwrap();
    let (outcome_tx, outcome_rx) = mpsc::channel();
    let mut batch = Batch::new();
    batch.append(a, b"2");
    log.append(batch)
        .unwrap()
        .on_durable(move |outcome| outcome_tx.send(outcome).unwrap());
    let counter = Arc::new(WakeCounter::default());
    let waker = Waker::from(Arc::clone(&counter));
    let mut context = Context::from_waker(&waker);
    let mut ticket = pin!(ticket);
    let mut arrival = pin!(log.arrival(a, Seq(1)));
    // The record is written, and its sync is in flight.
    wait_until_written(&disk, b"in flight");
    assert!(ticket.as_mut().poll(&mut context).is_pending());
    assert!(arrival.as_mut().poll(&mut context).is_pending());
    assert!(outcome_rx.try_recv().is_err());
    assert_eq!(log.bounds(a).unwrap().durable, Seq(1));
    assert_eq!(read_all(&log, a, Seq::ZERO).len(), 1);
    assert_eq!(
        log.read(a, Seq::ZERO, ALL, ReadVisibility::Appended)
            .unwrap()
            .len(),
        3
    );
    assert_eq!(counter.0.load(Ordering::SeqCst), 0);
    let syncs = disk.counts().syncs;
    disk.hold_syncs(false);
    // The waiter is woken shortly after the ticket becomes ready, without any further polling.
    wait_for("the wake-up", || counter.0.load(Ordering::SeqCst) > 0);
    wait_for("the ticket", || {
        ticket.as_mut().poll(&mut context).is_ready()
    });
    assert!(disk.counts().syncs > syncs);
    wait_for("the arrival", || {
        matches!(arrival.as_mut().poll(&mut context), Poll::Ready(Ok(())))
    });
    outcome_rx.recv_timeout(WAIT_TIMEOUT).unwrap().unwrap();
    assert_eq!(read_all(&log, a, Seq::ZERO).len(), 3);
}

#[test]
fn i1_acknowledged_records_survive_power_loss() {
    let disk = SimDisk::new(2);
    let log = disk.open_log(small_options()).unwrap();
    let a = log.stream("a").unwrap();
    for n in 0..30_u64 {
        append(&log, a, &[&n.to_le_bytes()]);
        let crashed = disk.crash(n);
        let log = crashed.open_log(small_options()).unwrap();
        let a = log.find_stream("a").unwrap();
        let records = read_all(&log, a, Seq::ZERO);
        assert_eq!(records.len() as u64, n + 1);
        assert!(log.recovery().damage.is_empty());
    }
}

#[test]
fn next_group_accumulates_while_sync_is_in_flight() {
    let disk = SimDisk::new(3);
    let log = disk.open_log(small_options()).unwrap();
    let a = log.stream("a").unwrap();
    append(&log, a, &[b"first"]);
    let groups = log.stats().groups;
    disk.hold_syncs(true);
    let mut tickets = vec![start_append(&log, a, b"second")];
    wait_until_written(&disk, b"second");
    tickets.extend((0..100).map(|_| start_append(&log, a, b"gathered")));
    disk.hold_syncs(false);
    for ticket in tickets {
        ticket.wait().unwrap();
    }
    assert_eq!(log.stats().groups - groups, 2);
}

fn start_append(
    log: &hermod_wal::Log,
    stream: hermod_wal::StreamId,
    payload: &[u8],
) -> hermod_wal::AppendTicket {
    let mut batch = Batch::new();
    batch.append(stream, payload);
    log.append(batch).unwrap()
}

#[test]
fn many_threads_and_tasks_wait_at_once() {
    let dir = tempfile::tempdir().unwrap();
    let log = crate::basics::open(&dir);
    let a = log.stream("a").unwrap();
    thread::scope(|scope| {
        for _ in 0..32 {
            scope.spawn(|| {
                for _ in 0..20 {
                    append(&log, a, &[b"x"]);
                }
            });
        }
    });
    assert_eq!(read_all(&log, a, Seq::ZERO).len(), 640);
    assert!(log.stats().groups < 640);
}

#[test]
fn append_is_busy_until_pending_bytes_drain() {
    let disk = SimDisk::new(4);
    let log = disk
        .open_log(LogOptions {
            pending_bytes_max: 4000,
            ..small_options()
        })
        .unwrap();
    let a = log.stream("a").unwrap();
    append(&log, a, &[b"first"]);
    disk.hold_syncs(true);
    let mut tickets = Vec::new();
    let rejected = loop {
        let mut batch = Batch::new();
        batch.append(a, &[7; 300]);
        match log.append(batch) {
            Ok(ticket) => tickets.push(ticket),
            Err(error) => break error,
        }
    };
    assert_eq!(rejected, AppendError::Busy);
    assert!(
        !log.wait_for_capacity()
            .wait_timeout(Duration::from_millis(20))
    );
    disk.hold_syncs(false);
    log.wait_for_capacity().wait();
    tickets.push(start_append(&log, a, b"last"));
    let count = tickets.len() as u64;
    for ticket in tickets {
        ticket.wait().unwrap();
    }
    assert_eq!(log.bounds(a).unwrap().durable, Seq(count + 1));
}

#[test]
fn waiters_fail_when_log_closes() {
    let disk = SimDisk::new(5);
    let log = disk.open_log(small_options()).unwrap();
    let a = log.stream("a").unwrap();
    append(&log, a, &[b"0"]);
    assert!(
        !log.arrival(a, Seq(5))
            .wait_timeout(Duration::from_millis(10))
            .unwrap()
    );
    log.arrival(a, Seq::ZERO).wait().unwrap();
    let waiting = log.arrival(a, Seq(5));
    let waiter = thread::spawn(move || waiting.wait());
    log.close().unwrap();
    assert_eq!(waiter.join().unwrap(), Err(LogWaitError::Closed));
}

#[test]
fn interval_policy_syncs_after_acknowledging() {
    let disk = SimDisk::new(6);
    let sync = SyncPolicy::Interval(Duration::from_millis(5));
    let log = disk
        .open_log(LogOptions {
            sync,
            ..small_options()
        })
        .unwrap();
    let a = log.stream("a").unwrap();
    let syncs = disk.counts().syncs;
    disk.hold_syncs(true);
    append(&log, a, &[b"0", b"1"]);
    assert_eq!(disk.counts().syncs, syncs);
    disk.hold_syncs(false);
    wait_for("the sync", || disk.counts().syncs > syncs);
    commit_batch(&log, |batch| batch.append(a, b"2")).unwrap();
    log.close().unwrap();
    drop(log);
    let log = disk.crash(0).open_log(small_options()).unwrap();
    let a = log.find_stream("a").unwrap();
    assert_eq!(payloads(&read_all(&log, a, Seq::ZERO)), [b"0", b"1", b"2"]);
}
