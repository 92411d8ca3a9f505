//! I6: messages lost to log corruption are reported, and all others are delivered.

use std::{fs, path::Path, time::Duration};

use hermod_engine::{AcknowledgmentLevel, DeadLetterError, DeadLetterOrigin, DeadLetterState};
use hermod_sdk::Message;

use crate::kit::{MemorySink, engine, open_log, plan, push_source, sink_plan, wait_until};

const COUNT: u64 = 1000;

fn marked_message(number: u64) -> Message {
    Message::new(
        number.to_string(),
        format!("<<{number:06}>>{}", "x".repeat(200)),
    )
}

/// Leaves a backlog of [`COUNT`] messages for two sinks, and flips one bit of message `victim`.
async fn write_corrupted_backlog(dir: &Path, victim: u64) {
    let log = open_log(dir);
    let (down, also_down) = (MemorySink::new(), MemorySink::new());
    down.set_down(true);
    also_down.set_down(true);
    let mut plan = plan(
        "w",
        push_source(),
        vec![sink_plan("a", &down), sink_plan("b", &also_down)],
    );
    plan.acknowledge = AcknowledgmentLevel::Durable;
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    let ingress = workflow.ingress().unwrap();
    for first in (0..COUNT).step_by(100) {
        let messages = (first..first + 100).map(marked_message).collect();
        ingress.submit(messages).await.unwrap();
    }
    workflow.abort();
    workflow.ended().await;
    log.close().unwrap();
    drop((workflow, log));
    let needle = format!("<<{victim:06}>>").into_bytes();
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        let mut bytes = fs::read(&path).unwrap();
        if let Some(offset) = bytes
            .windows(needle.len())
            .position(|window| window == needle)
        {
            bytes[offset + 100] ^= 4;
            fs::write(&path, bytes).unwrap();
            return;
        }
    }
    panic!("message {victim} is not in any file");
}

#[tokio::test(flavor = "multi_thread")]
async fn i6_corrupt_message_is_dead_lettered_and_others_are_delivered() {
    let dir = tempfile::tempdir().unwrap();
    write_corrupted_backlog(dir.path(), 500).await;
    let log = open_log(dir.path());
    let (a, b) = (MemorySink::new(), MemorySink::new());
    let sinks = vec![sink_plan("a", &a), sink_plan("b", &b)];
    let mut plan = plan("w", push_source(), sinks);
    plan.acknowledge = AcknowledgmentLevel::Durable;
    let engine = engine(Some(&log));
    let workflow = engine.start(plan.clone()).await.unwrap();
    wait_until("the backlog is delivered", || {
        workflow.status().sinks.iter().all(|sink| sink.backlog == 0)
    })
    .await;
    let expected: Vec<String> = (0..COUNT)
        .filter(|number| *number != 500)
        .map(|number| number.to_string())
        .collect();
    assert_eq!(a.ids(), expected, "in order, minus the lost message");
    assert_eq!(b.ids(), expected);

    let dlq = workflow.dead_letters().unwrap();
    let dead_letters = dlq.list(0, 10).unwrap();
    let mut sinks: Vec<_> = dead_letters
        .iter()
        .map(|dead_letter| dead_letter.sinks.concat())
        .collect();
    sinks.sort();
    assert_eq!(sinks, ["a", "b"], "one for each sink that did not get it");
    for dead_letter in &dead_letters {
        assert!(
            matches!(&dead_letter.origin, DeadLetterOrigin::Log(location) if location.starts_with("segment "))
        );
        assert_eq!(&*dead_letter.kind, "damaged");
        assert!(dead_letter.reason.contains("500"), "{}", dead_letter.reason);
        let replay_result = workflow.replay(&[dead_letter.seq]).await;
        assert!(matches!(replay_result, Err(DeadLetterError::Lost { .. })));
    }
    assert!(
        engine
            .metrics_text()
            .contains("hermod_engine_messages_lost_total{sink_id=\"a\",workflow_id=\"w\"} 1")
    );

    // A restart resumes after the corruption, so nothing is reported or delivered twice.
    workflow.drain(Duration::from_mins(1)).await;
    let workflow = engine.start(plan).await.unwrap();
    workflow
        .ingress()
        .unwrap()
        .submit(vec![marked_message(COUNT)])
        .await
        .unwrap();
    wait_until("the new message arrives", || {
        a.count() == expected.len() + 1
    })
    .await;
    assert_eq!(dlq.count(), 2);
    let seqs: Vec<_> = dead_letters
        .iter()
        .map(|dead_letter| dead_letter.seq)
        .collect();
    dlq.discard(&seqs).await.unwrap();
    assert_eq!(dlq.list(0, 10).unwrap().len(), 0);
    assert_eq!(dead_letters[0].state, DeadLetterState::Open);
}
