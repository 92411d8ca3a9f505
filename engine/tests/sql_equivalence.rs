//! Differential test of the stateful operators against PostgreSQL.
//!
//! A seed generates an operator, its input tables, the order in which they are read, and crashes.
//! The results and the late events must equal those of a query, which knows nothing of that order.

mod query;
mod table;

use std::{collections::BTreeSet, env, sync::atomic::Ordering};

use hermod_engine::{WorkflowOutcome, WorkflowPlan};
use hermod_testkit::PostgresTestServer;
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use serde_json::{Value, json};

use crate::kit::{
    MemorySink, MemorySource, edge, engine, node, open_log, operator_plan, sink_plan, wait_until,
};
use query::OperatorQuery;
use table::RandomTable;

/// Number of seeds in a default run.
const DEFAULT_RUNS: u64 = 40;

#[tokio::test(flavor = "multi_thread")]
async fn i12_operators_give_the_results_of_the_equivalent_query() {
    let setting = |name| env::var(name).ok().map(|text| text.parse::<u64>().unwrap());
    let first = setting("HERMOD_SQL_FIRST").unwrap_or(0);
    let runs = setting("HERMOD_SQL_RUNS").unwrap_or(DEFAULT_RUNS);
    let server = PostgresTestServer::start();

    for seed in first..first + runs {
        let rng = &mut StdRng::seed_from_u64(seed);
        let query = OperatorQuery::generate(seed, rng);
        let tables: Vec<_> = (0..query.tables)
            .map(|side| RandomTable::generate(side, query.disorder_hours, rng))
            .collect();

        let (results, late) = run(&query, &tables, rng).await;

        let differences = server.psql(&query.differences(&tables, &results, &late));
        assert!(
            differences.is_empty(),
            "{}\n{differences}\nto reproduce: make sql-equivalence FIRST={seed} SEEDS=1",
            query.config
        );
    }
}

/// Returns the payloads of the operator's results, and of its late events.
async fn run(query: &OperatorQuery, tables: &[RandomTable], rng: &mut StdRng) -> (Value, Value) {
    let sources: Vec<_> = tables.iter().map(|_| MemorySource::default()).collect();
    let results = MemorySink::new();
    let late = MemorySink::new();

    let mut plan = operator_plan(&sources, query.kind, &query.config, &results);
    for (step, table) in plan.graph.nodes.iter_mut().zip(tables) {
        if let Some(decoding) = table.decoding() {
            step.config.insert("decode".to_owned(), decoding);
        }
    }
    if query.kind != "deduplicate" {
        plan.sinks.push(sink_plan("late", &late));
        plan.graph
            .nodes
            .push(node("to-late", "sink", "late", json!({})));
        plan.graph.edges.push(edge("operator", "to-late", "late"));
    }

    feed(&plan, &sources, tables, rng).await;
    (payloads(&results), payloads(&late))
}

/// Feeds the tables in random portions, with crashes in between, until the workflow completes.
async fn feed(
    plan: &WorkflowPlan,
    sources: &[MemorySource],
    tables: &[RandomTable],
    rng: &mut StdRng,
) {
    let dir = tempfile::tempdir().unwrap();
    for _ in 0..rng.random_range(0..3) {
        let log = open_log(dir.path());
        let workflow = engine(Some(&log)).start(plan.clone()).await.unwrap();
        for _ in 0..rng.random_range(1..5) {
            wait_until("the buffer is empty", || workflow.status().buffered == 0).await;
            let side = rng.random_range(0..sources.len());
            let source = &sources[side];
            source.add(
                tables[side]
                    .messages()
                    .skip(source.count())
                    .take(rng.random_range(1..30)),
            );
            wait_until("the portion is read", || {
                source.acknowledged() == source.count() as u64
            })
            .await;
        }
        workflow.abort();
        workflow.ended().await;
        drop(workflow);
        log.close().unwrap();
    }

    for (source, table) in sources.iter().zip(tables) {
        source
            .state
            .batch_size
            .store(rng.random_range(0..20), Ordering::SeqCst);
        source.add(table.messages().skip(source.count()));
        drop(source.clone().finite());
    }
    let log = open_log(dir.path());
    let workflow = engine(Some(&log)).start(plan.clone()).await.unwrap();
    assert_eq!(workflow.ended().await, WorkflowOutcome::Completed);

    let dead_letters = workflow.dead_letters().unwrap().list(0, 1).unwrap();
    assert_eq!(dead_letters.first().map(|letter| &letter.reason), None);
    drop(workflow);
    log.close().unwrap();
}

/// Returns the written payloads, without the identical redeliveries that follow a crash.
fn payloads(sink: &MemorySink) -> Value {
    let distinct: BTreeSet<_> = sink.ids().into_iter().zip(sink.payloads()).collect();
    distinct
        .iter()
        .map(|(_, payload)| serde_json::from_slice::<Value>(payload).unwrap())
        .collect()
}
