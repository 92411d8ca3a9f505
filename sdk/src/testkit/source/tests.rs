//! Tests the source contract suite itself: a correct source passes, and a source with any one
//! defect fails.

use std::{
    panic::AssertUnwindSafe,
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering},
    },
};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::*;
use crate::{
    ConnectorConfig, ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability,
    DeliveryGuarantee, SinkDurability, SourceConnector, SourceEntry, SourceOpener, TypedPosition,
};

/// Number of records on each tape, indexed by tape number.
static TAPE_LENGTHS: Mutex<Vec<usize>> = Mutex::new(Vec::new());

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Defect")]
enum SourceDefect {
    None,
    SkipsAfterResume,
    RepeatsAfterResume,
    NewIds,
    IgnoresTheLimit,
    LosesDroppedReads,
    EndsEarly,
    TakesAnyPosition,
    ForgetsTheGeneration,
}

#[derive(Clone, Serialize, Deserialize, JsonSchema)]
struct TapeConfig {
    tape: usize,
    defect: SourceDefect,
}

impl ConnectorConfig for TapeConfig {
    fn example() -> Value {
        json!({"tape": 0, "defect": "None"})
    }
}

#[derive(Serialize, Deserialize)]
struct TapePosition(usize);

impl TypedPosition for TapePosition {
    const VERSION: u16 = 1;
    fn covers(&self, other: &Self) -> bool {
        self.0 >= other.0
    }
}

struct TapeSource {
    config: TapeConfig,
    generation: u64,
    next: usize,
}

static READ_COUNTER: AtomicUsize = AtomicUsize::new(0);

#[async_trait]
impl Source for TapeSource {
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        let defect = self.config.defect;
        let from = self.next;
        let length = || TAPE_LENGTHS.lock().unwrap()[self.config.tape];
        while length() <= from {
            if defect == SourceDefect::EndsEarly {
                return Ok(ReadOutcome::End);
            }
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        let mut max_messages = if limit.bytes == 1 { 1 } else { limit.messages };
        if defect == SourceDefect::IgnoresTheLimit {
            max_messages = 5;
        }
        let until = length().min(from + max_messages);
        if defect == SourceDefect::LosesDroppedReads {
            self.next = until;
            tokio::task::yield_now().await;
        }
        self.next = until;
        let read_id = READ_COUNTER.fetch_add(1, Ordering::Relaxed);
        let messages: Vec<_> = (from..until)
            .map(|index| {
                let id = match defect {
                    SourceDefect::NewIds => format!("{read_id}-{index}"),
                    _ => index.to_string(),
                };
                let position = Position::encode(self.generation, &TapePosition(index + 1));
                Message::new(id, format!("record {index}")).with_position(position)
            })
            .collect();
        let position = Position::encode(self.generation, &TapePosition(until));
        Ok(ReadOutcome::Batch(SourceBatch { messages, position }))
    }

    async fn acknowledge(&mut self, _position: &Position) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }
}

#[async_trait]
impl SourceConnector for TapeSource {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "tape",
        title: "Tape",
        summary: "A tape in memory.",
        stability: ConnectorStability::Experimental,
        locality: ConnectorLocality::Node,
        confirms: SinkDurability::Accepted,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: true,
        partial: false,
    };
    type Config = TapeConfig;
    type At = TapePosition;

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        let mut next = 0;
        if let Some(position) = position {
            let offset = position.decode::<TapePosition>();
            next = match config.defect {
                SourceDefect::TakesAnyPosition => offset.map_or(0, |offset| offset.0),
                SourceDefect::SkipsAfterResume => offset?.0 + 1,
                SourceDefect::RepeatsAfterResume => offset?.0.saturating_sub(1),
                _ => offset?.0,
            };
        }
        let generation = match config.defect {
            SourceDefect::ForgetsTheGeneration => 0,
            _ => cx.generation,
        };
        Ok(Self {
            config,
            generation,
            next,
        })
    }

    async fn probe(_config: &Self::Config) -> Result<(), ConnectorError> {
        Ok(())
    }
}

struct TapeDriver {
    defect: SourceDefect,
    tape: usize,
}

#[async_trait]
impl SourceDriver for TapeDriver {
    async fn reset(&mut self) -> Arc<dyn SourceFactory> {
        let mut tapes = TAPE_LENGTHS.lock().unwrap();
        self.tape = tapes.len();
        tapes.push(0);
        let config = json!({"tape": self.tape, "defect": self.defect});
        match SourceEntry::of::<TapeSource>().configure(&config).unwrap() {
            SourceOpener::Pull(factory) => factory,
            SourceOpener::Push { .. } => panic!("expected a pull source"),
        }
    }

    async fn produce(&mut self, count: usize) {
        TAPE_LENGTHS.lock().unwrap()[self.tape] += count;
    }

    async fn restart(&mut self) -> bool {
        true
    }
}

fn passes_suite(defect: SourceDefect) -> bool {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .build()
        .unwrap();
    let mut driver = TapeDriver { defect, tape: 0 };
    let run = || runtime.block_on(check_source(&mut driver));
    std::panic::catch_unwind(AssertUnwindSafe(run)).is_ok()
}

#[test]
fn correct_source_passes() {
    assert!(passes_suite(SourceDefect::None));
}

#[test]
fn suite_detects_each_defect() {
    // Run the checks in parallel, because some defects are only detected by a timeout.
    let checks = [
        SourceDefect::SkipsAfterResume,
        SourceDefect::RepeatsAfterResume,
        SourceDefect::NewIds,
        SourceDefect::IgnoresTheLimit,
        SourceDefect::LosesDroppedReads,
        SourceDefect::EndsEarly,
        SourceDefect::TakesAnyPosition,
        SourceDefect::ForgetsTheGeneration,
    ]
    .map(|defect| (defect, std::thread::spawn(move || passes_suite(defect))));
    for (defect, check) in checks {
        assert!(!check.join().unwrap(), "{defect:?} not detected");
    }
}
