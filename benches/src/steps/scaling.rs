//! How the cost of stateful operators grows with their input, and what a windowed aggregate costs.

use std::{sync::Arc, time::Instant};

use anyhow::ensure;
use hermod_engine::{
    AcknowledgmentLevel, BufferPlan, EdgeDocument, Engine, EngineOptions, WorkflowOutcome,
};
use hermod_sdk::Message;
use hermod_wal::{Log, LogOptions};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::{
    case::BenchCase,
    engine::{
        memory::{MemorySourceFactory, NullSinkFactory, SourceLimit},
        plan,
    },
    history::cpu_seconds,
    options::BenchOptions,
    report::BenchReport,
};

/// Limit on the CPU time for ten times the input, as a multiple.
const MAX_GROWTH: f64 = 12.0;

/// The cost of running a workflow to its end.
struct RunCost {
    cpu_seconds: f64,
    messages_per_second: f64,
}

pub(super) fn run(
    runtime: &Runtime,
    options: &BenchOptions,
    report: &mut BenchReport,
) -> anyhow::Result<()> {
    let count = options.pick(20_000, 50_000);
    for (workload, kind, config) in operators() {
        if !options.is_selected(workload) {
            continue;
        }
        let mut steps = vec![(kind, config)];
        if kind == "join" {
            steps.insert(0, ("filter", json!({"field": "id", "operator": "exists"})));
        }

        let mut case = BenchCase::new(workload, "× CPU", "limit");
        for _ in 0..options.runs {
            let small = runtime.block_on(measure(&steps, count, report))?;
            let large = runtime.block_on(measure(&steps, 10 * count, report))?;
            case.sample("limit", MAX_GROWTH);
            case.sample("hermod", large.cpu_seconds / small.cpu_seconds);
        }
        report.add(&case)?;
    }

    if options.is_selected("windowed") {
        let steps = [("aggregate", aggregate(json!({"size": "1h"})))];
        let mut case = BenchCase::new("windowed", "messages/s", "plain");
        for _ in 0..options.runs {
            for (subject, steps) in [("plain", &steps[..0]), ("hermod", &steps[..])] {
                let cost = runtime.block_on(measure(steps, 10 * count, report))?;
                case.sample(subject, cost.messages_per_second);
            }
        }
        report.add(&case)?;
    }
    Ok(())
}

/// Returns each workload with its step. Few keys and a long `wait` pile up state under each key.
fn operators() -> [(&'static str, &'static str, Value); 8] {
    let join = json!({
        "left": "in", "right": "filter-0", "on": ["shop"], "to": "other", "time": "at",
        "within": "1s", "wait": "30d"
    });
    [
        (
            "scaling-tumbling",
            "aggregate",
            aggregate(json!({"size": "1m", "wait": "30d"})),
        ),
        (
            "scaling-sliding",
            "aggregate",
            aggregate(json!({"size": "5m", "step": "1m", "wait": "30d"})),
        ),
        (
            "scaling-session",
            "aggregate",
            aggregate(json!({"gap": "1s", "wait": "30d"})),
        ),
        ("scaling-join", "join", join),
        ("scaling-deduplicate", "deduplicate", json!({"by": ["id"]})),
        ("scaling-count", "count", json!({"by": ["id"], "to": "n"})),
        (
            "scaling-collect",
            "collect",
            json!({"by": ["id"], "size": 2, "within": "1h"}),
        ),
        ("scaling-wait", "wait", json!({"for": "1s"})),
    ]
}

fn aggregate(mut config: Value) -> Value {
    config["by"] = json!(["shop"]);
    config["time"] = json!("at");
    config["compute"] = json!([
        {"function": "count", "to": "orders"},
        {"function": "sum", "field": "total", "to": "total"}
    ]);
    config
}

/// Runs one order per second of event time through the log and a chain of steps.
async fn measure(
    steps: &[(&str, Value)],
    count: u64,
    report: &BenchReport,
) -> anyhow::Result<RunCost> {
    let orders = (0..count).map(|id| {
        let order = json!({"id": id, "shop": id % 10, "at": 1_700_000_000 + id, "total": 12.5});
        Message::new(id.to_string(), order.to_string())
    });
    let source = MemorySourceFactory::new(
        Arc::new(orders.collect()),
        SourceLimit::Messages(count),
        u64::MAX,
    );
    let sink = Arc::new(NullSinkFactory::default());
    let mut plan = plan::plan(
        BufferPlan::FILE,
        AcknowledgmentLevel::Durable,
        Arc::new(source),
        sink.clone(),
    );
    super::insert_steps(&mut plan, steps)?;
    if let Some(join) = plan.graph.nodes.iter().find(|step| step.kind == "join") {
        // The chain provides the right side, and the source itself the left.
        let left = EdgeDocument {
            target_id: join.id.clone(),
            ..plan.graph.edges[0].clone()
        };
        plan.graph.edges.push(left);
    }

    let dir = report.fresh_dir()?;
    let log = Log::open(LogOptions::new(dir.path().join("log")))?;
    let engine = Engine::new(EngineOptions {
        log: Some(log.clone()),
        ..EngineOptions::default()
    });

    let cpu_before = cpu_seconds()?;
    let started = Instant::now();
    let workflow = engine.start(plan).await?;
    let outcome = workflow.ended().await;
    let cost = RunCost {
        cpu_seconds: cpu_seconds()? - cpu_before,
        messages_per_second: count as f64 / started.elapsed().as_secs_f64(),
    };

    ensure!(outcome == WorkflowOutcome::Completed, "{outcome:?}");
    ensure!(
        sink.count() > 0 && workflow.status().dead_letters == Some(0),
        "the step rejected its input"
    );
    drop((workflow, engine));
    log.close()?;
    Ok(cost)
}
