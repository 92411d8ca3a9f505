use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

use hermod_sdk::TypedPosition;
use serde::{Deserialize, Serialize};

use super::*;

#[derive(Serialize, Deserialize)]
struct CounterPosition(u64);

impl TypedPosition for CounterPosition {
    const VERSION: u16 = 1;

    fn covers(&self, other: &Self) -> bool {
        self.0 >= other.0
    }
}

/// State of a source that has a fixed number of messages and can be made unavailable.
struct CounterState {
    name: &'static str,
    count: u64,
    is_down: AtomicBool,
}

struct CounterSource {
    state: Arc<CounterState>,
    next: u64,
}

#[async_trait]
impl Source for CounterSource {
    async fn read(&mut self, _: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        tokio::task::yield_now().await;
        if self.state.is_down.load(SeqCst) {
            return Err(ConnectorError::new(ErrorKind::Unavailable, "away"));
        }
        if self.next == self.state.count {
            return Ok(ReadOutcome::End);
        }
        self.next += 1;
        let position = Position::encode(1, &CounterPosition(self.next));
        let message = Message::new(format!("{}{}", self.state.name, self.next), "{}");
        Ok(ReadOutcome::Batch(SourceBatch {
            messages: vec![message],
            position,
        }))
    }

    async fn acknowledge(&mut self, _: &Position) -> Result<(), ConnectorError> {
        if self.state.is_down.load(SeqCst) {
            return Err(ConnectorError::new(ErrorKind::Unavailable, "away"));
        }
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }
}

struct CounterFactory(Arc<CounterState>);

impl SourceFactory for CounterFactory {
    fn open(
        &self,
        position: Option<Position>,
        _: SourceContext,
    ) -> MemberOpenFuture<'_, Box<dyn Source>> {
        Box::pin(async move {
            let next = position.map_or(Ok(0), |stored| {
                stored.decode::<CounterPosition>().map(|stored| stored.0)
            })?;
            let source: Box<dyn Source> = Box::new(CounterSource {
                state: self.0.clone(),
                next,
            });
            Ok(source)
        })
    }

    fn probe(&self) -> MemberOpenFuture<'_, ()> {
        Box::pin(async { Ok(()) })
    }

    fn covers(&self, position: &Position, other: &Position) -> Result<bool, PositionError> {
        position.covers::<CounterPosition>(other)
    }
}

fn counter(name: &'static str, count: u64) -> Arc<CounterState> {
    Arc::new(CounterState {
        name,
        count,
        is_down: AtomicBool::new(false),
    })
}

fn merged_source(counters: &[&Arc<CounterState>]) -> MergedSourceFactory {
    let members = counters.iter().map(|member| MergedSourceMember {
        id: member.name.into(),
        source_step: format!("node-{}", member.name).into(),
        factory: Arc::new(CounterFactory(Arc::clone(member))),
    });
    MergedSourceFactory::new(members.collect(), Vec::new())
}

async fn open(merged: &MergedSourceFactory, position: Option<Position>) -> Box<dyn Source> {
    let cx = SourceContext {
        workflow: "w".into(),
        source: "a".into(),
        generation: 1,
    };
    merged.open(position, cx).await.unwrap()
}

/// Reads up to the given number of messages, stopping early at the end. Returns their IDs and the
/// position after them.
async fn read(source: &mut dyn Source, max_messages: usize) -> (Vec<String>, Option<Position>) {
    let limit = ReadLimit {
        messages: 10,
        bytes: 1 << 20,
    };
    let (mut ids, mut position) = (Vec::new(), None);
    while ids.len() < max_messages {
        let ReadOutcome::Batch(batch) = source.read(limit).await.unwrap() else {
            break;
        };
        for message in batch.messages {
            let node = &message.resume_point().unwrap().node;
            assert!(node.ends_with(&message.id[..1]), "{node}");
            assert_eq!(message.position.as_ref(), Some(&batch.position));
            ids.push(message.id.to_string());
        }
        crate::storage::source_position::merge(&mut position, &batch.position);
    }
    (ids, position)
}

#[tokio::test(start_paused = true)]
async fn interleaves_members_and_resumes_each_from_its_position() {
    let (a, b) = (counter("a", 5), counter("b", 3));
    let merged = merged_source(&[&a, &b]);
    let (mut ids, position) = read(&mut *open(&merged, None).await, 4).await;
    assert!(ids.iter().any(|id| id.starts_with('b')), "{ids:?}");
    let position = position.unwrap();
    let stored = Position::from_bytes(&position.to_bytes().into()).unwrap();
    let (rest, last) = read(&mut *open(&merged, Some(stored.clone())).await, 100).await;
    ids.extend(rest);
    ids.sort();
    assert_eq!(ids, ["a1", "a2", "a3", "a4", "a5", "b1", "b2", "b3"]);
    let mut end = stored.clone();
    end.merge(&last.unwrap());
    assert!(merged.covers(&end, &stored).unwrap());
    assert!(!merged.covers(&stored, &end).unwrap());
    // A member's position carries over when it becomes the only source, and when other sources join
    // a single one.
    assert_eq!(
        end.for_member("a")
            .unwrap()
            .decode::<CounterPosition>()
            .unwrap()
            .0,
        5
    );
    let before = Position::encode(1, &CounterPosition(4));
    let (ids, _) = read(&mut *open(&merged, Some(before)).await, 100).await;
    assert_eq!(ids.len(), 4, "{ids:?}");
}

#[tokio::test(start_paused = true)]
async fn unavailable_member_blocks_no_others_and_loses_nothing() {
    let (a, b) = (counter("a", 3), counter("b", 3));
    let merged = merged_source(&[&a, &b]);
    let mut source = open(&merged, None).await;
    let (mut ids, _) = read(&mut *source, 2).await;
    b.is_down.store(true, SeqCst);
    ids.extend(read(&mut *source, 2).await.0);
    assert!(ids.contains(&"a3".to_owned()), "{ids:?}");
    let has_warning = source.report().warning.is_some();
    b.is_down.store(false, SeqCst);
    ids.extend(read(&mut *source, 100).await.0);
    ids.sort();
    assert_eq!(ids, ["a1", "a2", "a3", "b1", "b2", "b3"]);
    assert!(has_warning);
}

#[tokio::test(start_paused = true)]
async fn failed_acknowledgment_reopens_only_that_member() {
    let (a, b) = (counter("a", 3), counter("b", 3));
    let merged = merged_source(&[&a, &b]);
    let mut source = open(&merged, None).await;
    let (mut ids, position) = read(&mut *source, 2).await;
    b.is_down.store(true, SeqCst);
    source.acknowledge(&position.unwrap()).await.unwrap();
    assert!(source.report().warning.is_some());
    b.is_down.store(false, SeqCst);
    ids.extend(read(&mut *source, 100).await.0);
    ids.sort();
    assert_eq!(ids, ["a1", "a2", "a3", "b1", "b2", "b3"]);
}
