use std::{pin::pin, task::Poll};

use super::*;
use crate::{Message, SinkRecord};

fn context(workflow: &str, stream: &str) -> SinkContext {
    SinkContext {
        workflow: workflow.into(),
        sink: "sink".into(),
        stream: stream.into(),
        epoch: 1,
        tenure: SinkOwnership::Owner,
    }
}

fn draining_context(workflow: &str) -> SinkContext {
    SinkContext {
        tenure: SinkOwnership::Drain,
        ..context(workflow, "old")
    }
}

fn publish(broadcast: &BroadcastPublisher, stream: &str, seq: u64) -> Result<(), ConnectorError> {
    let message = Message::new(format!("m{seq}"), "");
    let event = BroadcastEvent::new(EventId::new(stream, &SinkRecord { seq, message }), "x");
    let token = BatchToken {
        stream: stream.into(),
        epoch: 1,
        first: seq,
        last: seq,
        position: None,
    };
    broadcast.publish(&token, vec![event])
}

fn rejection_reason(offered: Result<BroadcastPublisher, ConnectorError>) -> String {
    match offered {
        Ok(_) => panic!("expected a rejection"),
        Err(error) => error.report(),
    }
}

#[tokio::test]
async fn stream_belongs_to_one_sink_and_conflict_names_owner() {
    let registry = BroadcastRegistry::default();
    let options = || BroadcastOptions::new("orders");
    let first = registry.offer(options(), &context("a", "a/1")).unwrap();
    let second = registry
        .offer(options(), &context("a", "dead-letters/1"))
        .unwrap();
    let error = rejection_reason(registry.offer(options(), &context("b", "b/1")));
    assert!(error.contains("sink `sink` of workflow `a`"), "{error}");
    drop(first);
    assert!(registry.find("orders").is_some(), "another handle remains");
    drop(second);
    assert!(registry.find("orders").is_none() && registry.find_last("orders").is_some());
    registry.offer(options(), &context("b", "b/1")).unwrap();
}

#[tokio::test]
async fn reader_wakes_on_new_events_and_on_close() {
    let registry = BroadcastRegistry::default();
    let sink = registry
        .offer(BroadcastOptions::new("orders"), &context("a", "a/1"))
        .unwrap();
    assert!(!sink.has_reader());
    let subscription = registry.find("orders").unwrap();
    let position = subscription.next(None).await.place.to_string();
    let mut next = pin!(subscription.next(Some(&position)));
    assert!(matches!(poll_once(next.as_mut()), Poll::Pending));
    assert!(sink.has_reader());
    publish(&sink, "a/1", 0).unwrap();
    let received = next.await;
    assert_eq!((received.events.len(), received.gap), (1, None));
    let position = received.place.to_string();
    let mut next = pin!(subscription.next(Some(&position)));
    assert!(matches!(poll_once(next.as_mut()), Poll::Pending));
    drop(sink);
    assert_eq!(next.await.events, []);
}

fn poll_once<F: Future>(future: std::pin::Pin<&mut F>) -> Poll<F::Output> {
    future.poll(&mut std::task::Context::from_waker(std::task::Waker::noop()))
}

#[tokio::test]
async fn retained_events_survive_sink_reopen_but_not_owner_change() {
    let registry = BroadcastRegistry::default();
    let open = |stream| {
        registry
            .offer(BroadcastOptions::new("orders"), &context("a", stream))
            .unwrap()
    };
    let sink = open("a/1");
    publish(&sink, "a/1", 0).unwrap();
    let subscription = registry.find("orders").unwrap();
    let first = subscription.next(None).await.place.to_string();
    publish(&sink, "a/1", 1).unwrap();
    drop(sink);
    let sink = open("a/1");
    let received = subscription.next(Some(&first)).await;
    assert_eq!((received.events.len(), received.gap), (1, None));
    drop(sink);
    let sink = open("a/2");
    let received = subscription.next(Some(&first)).await;
    assert!(received.events.is_empty() && received.gap.is_some());
    publish(&sink, "a/2", 0).unwrap();
}

#[test]
fn i3_orphaned_backlog_is_published_only_on_owner_node() {
    let registry = BroadcastRegistry::default();
    let options = || BroadcastOptions::new("orders");
    let error = rejection_reason(registry.offer(options(), &draining_context("a")));
    assert!(error.contains("runs workflow `a`"), "{error}");
    let owner = registry.offer(options(), &context("a", "a/1")).unwrap();
    let drain = registry.offer(options(), &draining_context("a")).unwrap();
    publish(&drain, "old", 7).unwrap();
    drop(owner);
    publish(&drain, "old", 8).unwrap_err();
}
