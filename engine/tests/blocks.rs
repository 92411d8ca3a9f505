//! Snapshot rows that travel in blocks arrive, fail and are counted as rows.

use std::{
    fs,
    path::Path,
    sync::Mutex,
    time::{Duration, Instant},
};

use hermod_engine::{
    AcknowledgmentLevel, BrowseFilter, ResendRequest, Workflow, WorkflowPlan, browse,
    internal::{GatedFormat, allow_formats},
};
use hermod_formats::internal::{
    block::{self, RowLocation},
    value_json::{PgJsonEncoding, PgValueFormat},
};
use hermod_sdk::{
    BlockColumn, BlockEncoding, Column, ColumnKind, Message, Operation, Payload, RowBlock,
    RowMetadata, RowSchema, SinkCapabilities,
};
use hermod_wal::{Log, LogOptions};
use serde_json::json;

use crate::kit::{
    MemorySink, MemorySource, RING, WriteAction, edge, engine, node, plan, pull_source, sink_plan,
    wait_until,
};

const BLOCK_ROWS: u16 = 250;
const ROWS: u16 = 4 * BLOCK_ROWS;

/// Returns a block whose rows have the keys from `first` on.
fn block_from(first: u16) -> Message {
    let items = first..first + BLOCK_ROWS;
    let lines: Vec<_> = items.clone().map(|item| format!("{item}\n")).collect();
    let locations: Vec<_> = items.map(|item| RowLocation { page: 0, item }).collect();
    let format = PgValueFormat {
        encoding: PgJsonEncoding::Number,
        delimiter: None,
    };
    let mut rows = RowBlock::new(
        BlockEncoding::PostgresText,
        BLOCK_ROWS.into(),
        vec![BlockColumn::new(23, -1)],
        lines.concat().into(),
    );
    rows.layout = block::layout([format], &locations);

    let mut column = Column::new("n", ColumnKind::Integer);
    column.key = true;
    Message::new("t", Payload::absent())
        .with_operation(Operation::Snapshot)
        .with_table("t")
        .with_row(RowMetadata::new(RowSchema::new(vec![column])))
        .with_block(rows)
}

fn snapshot() -> MemorySource {
    MemorySource::new((0..ROWS).step_by(BLOCK_ROWS.into()).map(block_from))
}

fn ids(keys: impl IntoIterator<Item = u16>) -> Vec<String> {
    keys.into_iter().map(|key| format!("t.0:{key}")).collect()
}

fn loader() -> MemorySink {
    MemorySink::new().with_capabilities(SinkCapabilities::new().loading_blocks())
}

fn block_rows(sink: &MemorySink) -> usize {
    *sink.state.block_rows.lock().unwrap()
}

fn fail_row(sink: &MemorySink, id: &'static str, action: WriteAction) {
    sink.set_responder(move |row| {
        if row.id == id {
            action.clone()
        } else {
            WriteAction::Write
        }
    });
}

fn open_log(dir: &Path) -> Log {
    let mut options = LogOptions::new(dir);
    options.segment_bytes = 8 << 20;
    Log::open(options).unwrap()
}

fn copy_plan(source: &MemorySource, sinks: &[&MemorySink]) -> WorkflowPlan {
    let sinks = ["a", "b"]
        .iter()
        .zip(sinks)
        .map(|(id, sink)| sink_plan(id, sink));
    let mut copy = plan("w", pull_source(source), sinks.collect());
    copy.acknowledge = AcknowledgmentLevel::Durable;
    for sink in &mut copy.sinks {
        sink.delivery.batch.messages = 4096;
    }
    copy
}

/// Starts a workflow, and waits until the source's messages are in its buffer.
async fn start(log: &Log, source: &MemorySource, copy: WorkflowPlan) -> Workflow {
    let workflow = engine(Some(log)).start(copy).await.unwrap();
    wait_until("the source is read", || {
        source.acknowledged() == source.count() as u64
    })
    .await;
    workflow
}

async fn settle(workflow: &Workflow) {
    wait_until("the backlog is delivered", || {
        workflow.status().sinks.iter().all(|sink| sink.backlog == 0)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i4_blocks_keep_their_place_and_count_as_rows_while_a_sink_lags() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let source = MemorySource::default();
    let mut expected = Vec::new();
    for first in (0..5000).step_by(500) {
        source.add([
            block_from(first),
            block_from(first + 250),
            Message::new("between", "{}"),
        ]);
        expected.extend(ids(first..first + 500));
        expected.push("between".to_owned());
    }
    let fast = loader();
    let slow = loader();
    slow.set_paused(true);

    let workflow = start(&log, &source, copy_plan(&source, &[&fast, &slow])).await;
    wait_until("one sink has everything", || fast.count() == 5010).await;
    assert_eq!(workflow.status().sinks[1].backlog, 5010);
    slow.set_paused(false);
    settle(&workflow).await;

    for sink in [&fast, &slow] {
        assert_eq!(sink.ids(), expected);
        assert_eq!(block_rows(sink), 5000);
    }
    assert_eq!(workflow.delivered(), [5010, 5010]);
    wait_until("the source's step has counted rows", || {
        workflow.counts().nodes[0].processed == 5010
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn whatever_cannot_take_blocks_gets_the_same_rows() {
    for obstacle in [
        "sink",
        "batch size",
        "step",
        "tap",
        "ring",
        "cluster member",
    ] {
        let dir = tempfile::tempdir().unwrap();
        let log = open_log(dir.path());
        let engine = engine(Some(&log));
        let source = MemorySource::default();
        let sink = if obstacle == "sink" {
            MemorySink::new()
        } else {
            loader()
        };
        let mut copy = copy_plan(&source, &[&sink]);
        match obstacle {
            "batch size" => copy.sinks[0].delivery.batch.messages = 7,
            "step" => {
                let condition = json!({"field": "n", "operator": ">=", "value": 0});
                copy.graph.nodes.push(node("f", "filter", "", condition));
                copy.graph.edges = vec![edge("source", "f", ""), edge("f", "to-a", "")];
            }
            "ring" => {
                copy.buffer = RING;
                copy.acknowledge = AcknowledgmentLevel::Delivered;
            }
            "cluster member" => allow_formats(&engine, |format| format != GatedFormat::Blocks),
            _ => {}
        }

        let workflow = engine.start(copy).await.unwrap();
        let _tap = (obstacle == "tap").then(|| workflow.tap("source-to-a-", None).unwrap());
        source.add([block_from(0), block_from(250)]);
        wait_until(obstacle, || sink.count() == 500).await;
        workflow.drain(Duration::from_mins(1)).await;
        assert_eq!(sink.ids(), ids(0..500), "{obstacle}");
        assert_eq!(sink.payloads()[499], r#"{"n":499}"#, "{obstacle}");
        assert_eq!(block_rows(&sink), 0, "{obstacle}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i13_rejected_row_of_a_block_is_one_dead_letter_and_can_be_replayed() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let source = snapshot();
    let sink = loader();
    fail_row(&sink, "t.0:600", WriteAction::Reject);

    let workflow = start(&log, &source, copy_plan(&source, &[&sink])).await;
    settle(&workflow).await;
    assert_eq!(sink.ids(), ids((0..600).chain(601..ROWS)));
    let dead_letters = workflow.dead_letters().unwrap().list(0, 10).unwrap();
    assert_eq!(dead_letters.len(), 1);

    sink.set_responder(|_| WriteAction::Write);
    workflow.replay(&[dead_letters[0].seq]).await.unwrap();
    wait_until("the replay arrives", || sink.count() == 1000).await;
    assert_eq!(sink.payloads()[999], r#"{"n":600}"#);
}

#[tokio::test(flavor = "multi_thread")]
async fn unreadable_message_behind_declined_blocks_is_one_dead_letter() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let source = snapshot();
    source.add([Message::new("ragged", "{}").with_unreadable("too many fields")]);
    let sink = loader();
    sink.set_paused(true);
    fail_row(&sink, "t.0:900", WriteAction::Reject);

    let workflow = start(&log, &source, copy_plan(&source, &[&sink])).await;
    sink.set_paused(false);
    settle(&workflow).await;
    assert_eq!(sink.count(), 999);
    assert_eq!(
        workflow.dead_letters().unwrap().list(0, 10).unwrap().len(),
        2
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn i3_blocks_of_a_declined_write_are_read_again_in_order() {
    const END: u16 = 120 * BLOCK_ROWS;

    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let source = MemorySource::new((0..END).step_by(BLOCK_ROWS.into()).map(block_from));
    source.add([Message::new("after", "{}")]);
    let healthy = loader();
    let declining = loader();
    declining.set_paused(true);
    // Each of these rows fails once, far from the start of its write.
    let failing = Mutex::new(vec!["t.0:7000", "t.0:15100", "t.0:29999"]);
    declining.set_responder(move |row| {
        let mut failing = failing.lock().unwrap();
        if failing.first().is_some_and(|id| row.id == *id) {
            failing.remove(0);
            return WriteAction::Retry;
        }
        WriteAction::Write
    });

    let workflow = start(&log, &source, copy_plan(&source, &[&healthy, &declining])).await;
    declining.set_paused(false);
    settle(&workflow).await;

    let mut expected = ids(0..END);
    expected.push("after".to_owned());
    assert_eq!(healthy.ids(), expected);
    assert_eq!(declining.ids(), expected);
    assert_eq!(workflow.delivered(), [30_001, 30_001]);

    // Only the first block of each declined write became rows.
    assert_eq!(block_rows(&declining), usize::from(END - 3 * BLOCK_ROWS));
    let offered: usize = declining.state.block_writes.lock().unwrap().iter().sum();
    assert!(offered > 120, "no block was offered twice");
}

#[tokio::test(flavor = "multi_thread")]
async fn i3_delivery_resumes_in_the_middle_of_a_trimmed_block() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let source = snapshot();
    let sink = loader();
    fail_row(&sink, "t.0:300", WriteAction::Retry);
    let mut row_by_row = copy_plan(&source, &[&sink]);
    row_by_row.sinks[0].delivery.batch.messages = 1;

    let workflow = start(&log, &source, row_by_row).await;
    wait_until("the delivered rows are trimmed", || {
        log.streams().iter().any(|stream| stream.first.0 == 300)
    })
    .await;
    workflow.abort();
    workflow.ended().await;
    log.close().unwrap();
    drop((workflow, log));

    sink.set_responder(|_| WriteAction::Write);
    let log = open_log(dir.path());
    settle(&start(&log, &source, copy_plan(&source, &[&sink])).await).await;
    assert_eq!(sink.ids(), ids(0..ROWS));
    assert_eq!(block_rows(&sink), 500);
}

#[tokio::test(flavor = "multi_thread")]
async fn single_rows_of_a_block_can_be_found_resent_and_skipped() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let source = snapshot();
    let sink = loader();
    sink.set_down(true);
    let workflow = start(&log, &source, copy_plan(&source, &[&sink])).await;

    let filter = BrowseFilter {
        contains: Some(r#""n":612}"#.to_owned()),
        from_ms: Some(1),
        limit: 10,
        ..BrowseFilter::default()
    };
    let found = browse(&log, "w", &filter).unwrap().messages;
    assert_eq!(found.len(), 1);
    assert_eq!(found[0].seq, 612);
    assert_eq!(&*found[0].message.message.id, "t.0:612");

    let request = ResendRequest {
        seqs: (249, 251),
        contains: None,
        sinks: vec!["a".into()],
    };
    workflow.resend(&log, &request, |_, _| true).await.unwrap();
    workflow.skip_sink("a", 600);
    wait_until("whole blocks are skipped", || {
        workflow.status().sinks[0].backlog <= 502
    })
    .await;
    sink.set_down(false);
    settle(&workflow).await;
    assert_eq!(sink.ids(), ids((600..ROWS).chain(249..251)));
}

#[tokio::test(flavor = "multi_thread")]
async fn i6_damaged_block_is_reported_with_all_of_its_rows() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let source = snapshot();
    let sink = loader();
    sink.set_down(true);
    let workflow = start(&log, &source, copy_plan(&source, &[&sink])).await;
    workflow.abort();
    workflow.ended().await;
    log.close().unwrap();
    drop((workflow, log));

    for entry in fs::read_dir(dir.path()).unwrap() {
        let path = entry.unwrap().path();
        let mut bytes = fs::read(&path).unwrap();
        if let Some(offset) = memchr::memmem::find(&bytes, b"300\n301\n") {
            bytes[offset] ^= 4;
            fs::write(path, bytes).unwrap();
        }
    }

    sink.set_down(false);
    let log = open_log(dir.path());
    let workflow = start(&log, &source, copy_plan(&source, &[&sink])).await;
    settle(&workflow).await;
    assert_eq!(sink.ids(), ids((0..250).chain(500..ROWS)));
    let dead_letters = workflow.dead_letters().unwrap().list(0, 10).unwrap();
    assert_eq!(dead_letters.len(), 1);
    assert!(
        dead_letters[0].reason.contains("250"),
        "{}",
        dead_letters[0].reason
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshot_slows_down_for_a_backlog_but_is_read_to_its_end() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let source = MemorySource::default();
    let sink = loader();
    sink.set_paused(true);
    let _workflow = start(&log, &source, copy_plan(&source, &[&sink])).await;
    let read = async |blocks| {
        source.add(vec![block_from(0); blocks]);
        wait_until("the blocks are read", || {
            source.acknowledged() == source.count() as u64
        })
        .await;
    };
    read(50).await;

    // Each block now delays the next read by 40 ms or more, however fast the computer is.
    let started = Instant::now();
    read(20).await;
    read(1).await;
    assert!(started.elapsed() >= Duration::from_millis(20 * 40));

    read(120).await;
}
