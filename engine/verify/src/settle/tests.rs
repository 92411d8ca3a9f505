use std::{
    cell::RefCell,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use async_trait::async_trait;
use hermod_sdk::{
    ConnectorError, Dataset, Position, SourceCommand, TypedPosition,
    scan::{SourceWatermark, TableScan, TableSource},
};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use serde::{Deserialize, Serialize};

use super::*;
use crate::{
    DeliveryStatus, DifferenceKind, Pipeline, PipelineStatus, RowDifference, SharedVerification,
    Verification, VerificationOptions, pair::ValueMismatch,
};

#[derive(Serialize, Deserialize)]
struct Offset(u64);

impl TypedPosition for Offset {
    const VERSION: u16 = 1;

    fn covers(&self, other: &Self) -> bool {
        self.0 >= other.0
    }
}

/// A workflow under load. Its sink delivers one message each time it is asked, unless it is paused,
/// and is always `lag` messages behind.
struct BusyWorkflow {
    delivered: AtomicU64,
    lag: u64,
    is_paused: bool,
}

#[async_trait]
impl Pipeline for BusyWorkflow {
    async fn status(&self, _: &str, _: &str) -> PipelineStatus {
        let step = u64::from(!self.is_paused);
        let delivered = self.delivered.fetch_add(step, Ordering::Relaxed);
        PipelineStatus::Running(DeliveryStatus {
            ingested: delivered + self.lag,
            delivered,
            position: Some(Position::encode(0, &Offset(delivered)).to_bytes()),
            ..DeliveryStatus::default()
        })
    }

    async fn command(&self, _: SourceCommand) -> Result<(), String> {
        Err("no commands".to_owned())
    }
}

#[async_trait]
impl TableSource for BusyWorkflow {
    async fn tables(&self) -> Result<Vec<Dataset>, ConnectorError> {
        Ok(Vec::new())
    }

    async fn open(&self, _: &Dataset) -> Result<Option<Box<dyn TableScan>>, ConnectorError> {
        Ok(None)
    }

    async fn watermark(&self) -> Result<SourceWatermark, ConnectorError> {
        let end = self.delivered.load(Ordering::Relaxed) + self.lag;
        let is_reached = move |position: &Position| position.decode::<Offset>().unwrap().0 >= end;
        Ok(SourceWatermark::Position(Box::new(is_reached)))
    }
}

/// Returns the source's and the copy's value for each column of a row.
struct Rows<F>(F);

impl<F: FnMut(RowId) -> Vec<(u64, u64)>> Recheck for Rows<F> {
    async fn recheck(
        &mut self,
        suspects: &[&Suspect],
    ) -> Result<HashMap<RowId, Mismatch>, Interruption> {
        let mismatches = suspects.iter().filter_map(|suspect| {
            let values = (self.0)(suspect.id)
                .into_iter()
                .enumerate()
                .map(|(column, (expected, actual))| ValueMismatch {
                    column,
                    expected,
                    actual,
                })
                .filter(|value| value.expected != value.actual);
            let mismatch = Mismatch {
                values: values.collect(),
                rows: 1,
                difference: RowDifference {
                    kind: DifferenceKind::Changed,
                    key: serde_json::Map::new(),
                    columns: Vec::new(),
                },
            };
            (!mismatch.values.is_empty()).then_some((suspect.id, mismatch))
        });
        Ok(mismatches.collect())
    }

    fn can_sample(&self) -> bool {
        true
    }

    async fn sample(
        &mut self,
        suspects: &[&Suspect],
    ) -> Result<HashMap<RowId, Mismatch>, Interruption> {
        self.recheck(suspects).await
    }
}

fn workflow(lag: u64, is_paused: bool) -> Arc<BusyWorkflow> {
    let delivered = AtomicU64::new(0);
    Arc::new(BusyWorkflow {
        delivered,
        lag,
        is_paused,
    })
}

fn barrier(pipeline: Arc<dyn Pipeline>, tables: Arc<dyn TableSource>) -> Barrier {
    let verification = Verification::new("v".to_owned(), "w", VerificationOptions::default(), "me");
    Barrier {
        pipeline,
        tables,
        verification: SharedVerification::new(verification),
        member: None,
        sink: "copy".to_owned(),
        stall_timeout: Duration::from_secs(5),
        stalled_at: RefCell::default(),
        watermark: tokio::sync::Mutex::default(),
    }
}

/// Settles the rows `0..count`, and returns those that differ.
async fn differences(
    workflow: &Arc<BusyWorkflow>,
    count: RowId,
    mut values: impl FnMut(RowId) -> (u64, u64),
) -> Result<Vec<RowId>, Interruption> {
    let verdicts = verdicts(workflow, count, |row| vec![values(row)]).await?;
    assert_eq!(verdicts.in_flight, 0);
    Ok(verdicts.differences.iter().map(|(row, _)| row.id).collect())
}

async fn verdicts(
    workflow: &Arc<BusyWorkflow>,
    count: RowId,
    values: impl FnMut(RowId) -> Vec<(u64, u64)>,
) -> Result<Verdicts, Interruption> {
    let barrier = barrier(workflow.clone(), workflow.clone());
    let suspects = (0..count).map(|id| Suspect {
        id,
        key: Vec::new(),
    });
    settle(&mut Rows(values), &barrier, "t", suspects.collect()).await
}

#[tokio::test(start_paused = true)]
async fn i12_only_the_wrong_row_is_reported_among_rows_that_alternate() {
    let mut random = StdRng::seed_from_u64(7);
    let values = |row| match row {
        0 => (1, 2),
        _ => (random.random_range(0..2), random.random_range(0..2)),
    };
    let found = differences(&workflow(3, false), 10_000, values).await;
    assert_eq!(found.unwrap(), [0]);
}

#[tokio::test(start_paused = true)]
async fn i12_hot_row_differs_only_if_its_copy_stands_still() {
    // Each catch-up takes 50 s, which is ten times the stall timeout.
    let workflow = workflow(1_000, false);
    let values = |row| {
        let delivered = workflow.delivered.load(Ordering::Relaxed);
        (
            delivered + workflow.lag,
            if row == 0 { delivered } else { 0 },
        )
    };
    assert_eq!(differences(&workflow, 2, values).await.unwrap(), [1]);
}

#[tokio::test(start_paused = true)]
async fn i12_paused_sink_with_a_backlog_is_inconclusive() {
    let error = differences(&workflow(1, true), 1, |_| (1, 2)).await;
    let Err(Interruption::Inconclusive(reason)) = error else {
        panic!("{error:?}");
    };
    assert!(reason.contains("sink `copy` is paused"), "{reason}");
}

#[tokio::test(start_paused = true)]
async fn one_read_is_enough_if_the_workflow_is_idle() {
    let mut reads = 0;
    let values = |_| {
        reads += 1;
        (1, 2)
    };
    let found = differences(&workflow(0, true), 1, values).await;
    assert_eq!((found.unwrap(), reads), (vec![0], 1));
}

#[tokio::test(start_paused = true)]
async fn i12_schema_change_that_the_source_has_yet_to_notice_is_no_difference() {
    let noticed = tokio::time::Instant::now() + Duration::from_secs(3);
    let values = |_| (1, u64::from(tokio::time::Instant::now() >= noticed));
    let found = differences(&workflow(1, false), 1, values).await;
    assert!(found.unwrap().is_empty());
}

#[tokio::test(start_paused = true)]
async fn i12_each_column_of_a_busy_row_is_judged_on_its_own() {
    let began = Instant::now();
    let values = |row| {
        let counter = 1_000_000 + began.elapsed().as_millis() as u64 / 3;
        let other = match row {
            0 => (1, 1),
            1 => (1, 2),
            // The target overwrites the column with every change.
            2 => (1, counter),
            // The copy is further behind than the sink is.
            _ => (counter, counter - 100_000),
        };
        vec![(counter, counter - 7), other]
    };

    let found = verdicts(&workflow(3, false), 4, values).await.unwrap();
    let wrong: Vec<_> = found
        .differences
        .iter()
        .flat_map(|(row, mismatch)| mismatch.values.iter().map(|value| (row.id, value.column)))
        .collect();
    assert_eq!(wrong, [(1, 1), (2, 1)]);
    assert_eq!(found.in_flight, 1);
}

/// Returns each status once.
struct ScriptedWorkflow(std::sync::Mutex<Vec<DeliveryStatus>>);

#[async_trait]
impl Pipeline for ScriptedWorkflow {
    async fn status(&self, _: &str, _: &str) -> PipelineStatus {
        PipelineStatus::Running(self.0.lock().unwrap().remove(0))
    }

    async fn command(&self, _: SourceCommand) -> Result<(), String> {
        Err("no commands".to_owned())
    }
}

#[tokio::test(start_paused = true)]
async fn i12_the_barrier_waits_for_snapshot_rows_in_the_buffer() {
    let at_watermark = |delivered, ingested| DeliveryStatus {
        delivered,
        ingested,
        position: Some(Position::encode(0, &Offset(0)).to_bytes()),
        ..DeliveryStatus::default()
    };
    let starting = DeliveryStatus::default();
    let snapshotting = DeliveryStatus {
        snapshot_rows: Some(5),
        ..at_watermark(5, 5)
    };
    let former_run = DeliveryStatus {
        epoch: 7,
        ..at_watermark(1, 2)
    };

    for earlier in [
        vec![],
        vec![starting.clone()],
        vec![at_watermark(1, 2), snapshotting],
        vec![former_run],
    ] {
        // The first status only tells that the workflow runs. Later changes are not waited for.
        let mut script = vec![starting.clone()];
        script.extend(earlier);
        script.extend([
            at_watermark(5, 100),
            at_watermark(99, 110),
            at_watermark(100, 120),
        ]);

        let pipeline = Arc::new(ScriptedWorkflow(script.into()));
        barrier(pipeline.clone(), workflow(0, true))
            .pass("t")
            .await
            .unwrap();
        assert_eq!(pipeline.0.lock().unwrap().len(), 0);
    }
}
