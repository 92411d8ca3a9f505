//! Runs a verification: lists the workflow's tables, and compares them.

mod repair;
mod table;

use std::{cell::RefCell, collections::HashMap, rc::Rc, sync::Arc, thread, time::Duration};

use futures_util::{StreamExt as _, stream};
use hermod_engine::{RowSteps, SinkPlan, StepDocument, WorkflowPlan};
use hermod_sdk::{
    Dataset, FindingSeverity, SourceContext, SourceOpener,
    scan::{TableSource, TableTarget},
};
use tokio::{
    runtime::Handle,
    sync::{Mutex, oneshot},
    time::sleep,
};
use tokio_util::sync::CancellationToken;

use crate::{
    access::ReadPermits,
    pair::{Hints, Route},
    pipeline::{Barrier, NOTICE_DELAY, Pipeline},
    report::{
        ALL_TABLES, SharedVerification, TableComparison, TableOutcome, VerificationOptions,
        VerificationState, now_ms, with_cause,
    },
};
use table::TableRun;

/// The same as for the threads that run a workflow's steps.
const STACK_BYTES: usize = 8 << 20;

/// Maximum number of pairs of a table and a sink (I9).
const COMPARISONS_MAX: usize = 2_000;

/// Maximum number of tables whose waits overlap (I9).
const CONCURRENT_TABLES_MAX: usize = 32;

const DEFAULT_STALL_TIMEOUT_SECONDS: u64 = 60;

/// Delays before a source's tables are listed again. They outlast a restart of its server.
const LIST_RETRY_SECONDS: [u64; 4] = [1, 2, 4, 8];

/// Runs a verification to its end, continuing from its last checkpoint.
///
/// The work is done on a thread of its own, because steps and hashing would hold up the runtime's
/// other tasks (I13).
///
/// # Cancel safety
/// Dropping the future stops the verification at a state from which it can be resumed.
pub async fn verify(
    plan: WorkflowPlan,
    pipeline: Arc<dyn Pipeline>,
    verification: SharedVerification,
) {
    let (stop, runtime) = (CancellationToken::new(), Handle::current());
    let _stop_on_drop = stop.clone().drop_guard();
    let (sender, result) = oneshot::channel();
    let shared = verification.clone();
    let work = move || {
        let run = Box::pin(run(Arc::new(plan), pipeline, shared));
        if let Some(result) = runtime.block_on(stop.run_until_cancelled(run)) {
            // The caller may have left in the meantime.
            drop(sender.send(result));
        }
    };
    let builder = thread::Builder::new().name("hermod-verify".to_owned());
    let result = match builder.stack_size(STACK_BYTES).spawn(work) {
        Ok(_) => (result.await).unwrap_or_else(|_| Err("it crashed. See the log".to_owned())),
        Err(error) => Err(format!("cannot start a thread: {error}")),
    };
    verification.update(|verification| match result {
        Ok(()) => verification.end(VerificationState::Done, None),
        Err(message) => verification.end(VerificationState::Failed, Some(message)),
    });
}

/// A source of the workflow, with its tables if it has any.
struct Source<'a> {
    step: &'a StepDocument,
    tables: Option<Arc<dyn TableSource>>,
    datasets: Vec<Dataset>,
}

/// Returns a table's name as `schema.table`.
fn qualified_name(table: &Dataset) -> String {
    match &*table.schema {
        "" => table.name.to_string(),
        schema => format!("{schema}.{}", table.name),
    }
}

fn is_named(table: &Dataset, name: &str) -> bool {
    *table.name == *name || qualified_name(table) == name
}

fn is_selected(table: &Dataset, names: &[String]) -> bool {
    names.is_empty() || names.iter().any(|name| is_named(table, name))
}

/// Returns why a source does not capture a table that its configuration selects.
fn capture_fault(table: &Dataset) -> Option<&str> {
    table
        .findings
        .iter()
        .find(|finding| finding.weight == FindingSeverity::Fault)
        .map(|finding| finding.text.as_str())
}

fn all_tables<'a>(sources: &'a [Source<'_>]) -> impl Iterator<Item = &'a Dataset> {
    sources.iter().flat_map(|source| &source.datasets)
}

async fn run(
    plan: Arc<WorkflowPlan>,
    pipeline: Arc<dyn Pipeline>,
    verification: SharedVerification,
) -> Result<(), String> {
    let options = verification.update(|verification| verification.options.clone());
    let mut sources = list_sources(&plan).await?;
    if all_tables(&sources)
        .any(|table| is_selected(table, &options.tables) && capture_fault(table).is_some())
    {
        // The table may be so new that the source has yet to notice it.
        sleep(NOTICE_DELAY).await;
        sources = list_sources(&plan).await?;
    }
    if verification.update(|verification| verification.tables.is_empty()) {
        let tables = list_comparisons(&plan, &sources, &options)?;
        verification.update(|verification| verification.tables = tables);
    }

    let tables = verification.update(|verification| verification.tables.clone());
    let stall_timeout = options
        .stall_timeout_seconds
        .unwrap_or(DEFAULT_STALL_TIMEOUT_SECONDS);
    // The tables of a sink share its connections.
    let targets: HashMap<_, _> = plan
        .written()
        .filter_map(|sink| Some((&*sink.id, sink.factory.table_target()?)))
        .collect();
    let mut barriers = HashMap::new();
    let mut pending = Vec::new();
    for (index, table) in tables.iter().enumerate() {
        if table.has_ended() {
            continue;
        }
        let Some((route, dataset)) = find_route(&plan, &sources, &targets, table, &options) else {
            let table = skipped(table.clone(), "the workflow no longer copies it".to_owned());
            verification.update(|verification| verification.tables[index] = table);
            continue;
        };
        let barrier = barriers
            .entry((&table.source, &table.sink))
            .or_insert_with(|| {
                Rc::new(Barrier {
                    pipeline: pipeline.clone(),
                    tables: route.tables.clone(),
                    verification: verification.clone(),
                    member: (sources.len() > 1).then(|| route.source.clone()),
                    sink: route.sink.clone(),
                    stall_timeout: Duration::from_secs(stall_timeout),
                    stalled_at: RefCell::default(),
                    watermark: Mutex::default(),
                })
            });
        pending.push((index, route, dataset, Rc::clone(barrier)));
    }

    let permits = ReadPermits::new();
    stream::iter(&pending)
        .for_each_concurrent(CONCURRENT_TABLES_MAX, |(index, route, dataset, barrier)| {
            let hints = hints(&sources, dataset);
            Box::pin(TableRun::new(route, dataset, barrier, &permits, *index, hints).run())
        })
        .await;
    Ok(())
}

fn hints(sources: &[Source<'_>], table: &Dataset) -> Hints {
    let captured = || all_tables(sources).filter(|other| capture_fault(other).is_none());
    let namesakes =
        captured().filter(|other| other.schema == table.schema && other.name == table.name);
    Hints {
        has_siblings: captured().count() > 1,
        has_namesake: namesakes.count() > 1,
        ..Hints::default()
    }
}

async fn list_sources(plan: &WorkflowPlan) -> Result<Vec<Source<'_>>, String> {
    let mut sources = Vec::new();
    for step in plan.graph.nodes.iter().filter(|step| step.kind == "source") {
        let (tables, mut datasets) = (table_source(plan, &step.ref_id), Vec::new());
        let mut delays = LIST_RETRY_SECONDS.into_iter();
        while let Some(tables) = &tables {
            match (tables.tables().await, delays.next()) {
                (Ok(listed), _) => {
                    datasets = listed;
                    break;
                }
                (Err(error), Some(delay)) if error.kind() == hermod_sdk::ErrorKind::Unavailable => {
                    sleep(Duration::from_secs(delay)).await;
                }
                (Err(error), _) => {
                    let failure = format!("cannot list the tables of source `{}`", step.ref_id);
                    return Err(with_cause(&failure, &error.report()));
                }
            }
        }
        sources.push(Source {
            step,
            tables,
            datasets,
        });
    }
    Ok(sources)
}

fn table_source(plan: &WorkflowPlan, id: &str) -> Option<Arc<dyn TableSource>> {
    let SourceOpener::Pull(factory) = &plan.source.opener else {
        return None;
    };
    let cx = SourceContext {
        workflow: plan.id.clone(),
        source: id.into(),
        generation: 0,
    };
    let members = factory.members();
    let member = members.iter().find(|(member, _)| **member == *id);
    member
        .map_or(factory, |(_, member)| member)
        .table_source(&cx)
}

fn skipped(mut table: TableComparison, reason: String) -> TableComparison {
    (table.outcome, table.message) = (TableOutcome::Skipped, Some(reason));
    table
}

/// Lists the selected tables for each selected sink that they reach.
fn list_comparisons(
    plan: &WorkflowPlan,
    sources: &[Source<'_>],
    options: &VerificationOptions,
) -> Result<Vec<TableComparison>, String> {
    for name in &options.tables {
        if !all_tables(sources).any(|table| is_named(table, name)) {
            return Err(format!("the workflow reads no table `{name}`"));
        }
    }
    let is_unknown = |id: &&String| plan.written().all(|sink| *sink.id != ***id);
    if let Some(id) = options.sinks.iter().find(is_unknown) {
        return Err(format!("the workflow has no sink `{id}`"));
    }
    let is_selected_sink = |sink: &&SinkPlan| {
        options.sinks.is_empty() || options.sinks.iter().any(|id| **id == *sink.id)
    };
    let mut comparisons = Vec::new();
    for source in sources {
        for sink in plan.written().filter(is_selected_sink) {
            comparisons.extend(comparisons_between(plan, source, sink, &options.tables));
        }
    }
    if comparisons.len() > COMPARISONS_MAX {
        return Err(format!(
            "it would compare {} tables, but the maximum is {COMPARISONS_MAX}. Select tables or sinks",
            comparisons.len()
        ));
    }
    Ok(comparisons)
}

fn comparisons_between(
    plan: &WorkflowPlan,
    source: &Source<'_>,
    sink: &SinkPlan,
    selected: &[String],
) -> Vec<TableComparison> {
    let comparison = |table: String| TableComparison {
        table,
        source: source.step.ref_id.clone(),
        sink: sink.id.to_string(),
        ..TableComparison::default()
    };
    let datasets = source
        .datasets
        .iter()
        .filter(|table| is_selected(table, selected));
    if !selected.is_empty() && datasets.clone().next().is_none() {
        return Vec::new();
    }

    let obstacle = match RowSteps::new(plan, &source.step.id, &sink.id) {
        Ok(None) => return Vec::new(),
        _ if source.tables.is_none() => {
            "only `postgres_cdc`, `mysql_cdc`, `mongodb`, `sqlite` and `sql_query` sources can be verified"
                .to_owned()
        }
        _ if sink.factory.table_target().is_none() => {
            "only `postgres`, `mysql`, `sqlite`, `clickhouse` and `mongodb` sinks can be verified"
                .to_owned()
        }
        Err(reason) => reason,
        Ok(Some(_)) => {
            return datasets
                .map(|dataset| listed(comparison(qualified_name(dataset)), dataset))
                .collect();
        }
    };
    vec![skipped(comparison(ALL_TABLES.to_owned()), obstacle)]
}

/// Adds what the source's listing says about a table.
fn listed(mut table: TableComparison, dataset: &Dataset) -> TableComparison {
    table.rows_estimated = dataset.rows;
    // I12: whatever the target has now, it will not follow this table.
    if let Some(reason) = capture_fault(dataset) {
        table.outcome = TableOutcome::Inconclusive;
        table.message = Some(format!("the table is selected but not copied: {reason}"));
        table.started_ms = Some(now_ms());
        table.ended_ms = table.started_ms;
    }
    table
}

/// Returns `None` if the workflow has changed since the table was listed.
fn find_route<'a>(
    plan: &Arc<WorkflowPlan>,
    sources: &'a [Source<'_>],
    targets: &HashMap<&str, Arc<dyn TableTarget>>,
    table: &TableComparison,
    options: &VerificationOptions,
) -> Option<(Route, &'a Dataset)> {
    let source = sources
        .iter()
        .find(|source| source.step.ref_id == table.source)?;
    let mut datasets = source.datasets.iter();
    let dataset = datasets.find(|dataset| qualified_name(dataset) == table.table)?;
    let route = Route {
        plan: plan.clone(),
        source_step: source.step.id.clone(),
        source: table.source.clone(),
        sink: table.sink.clone(),
        tables: source.tables.clone()?,
        target: targets.get(&*table.sink)?.clone(),
        rows_per_second: options.rows_per_second,
    };
    Some((route, dataset))
}
