//! Cost of workflow steps: 1 KiB JSON messages through an in-memory graph, compared with the bare
//! `vrl` library in a loop.
//!
//! | workload | measures | reference |
//! |---|---|---|
//! | `programs` | five mappings with one program each | `vrl`: parsing the JSON, running the same five programs and serializing, on one core |
//! | `NODE` | marginal cost per message of one more step of that type, in µs, from comparing one step with nine | `first`: the first step, which also parses and serializes the JSON |
//! | `lookup` | the same, for a cached result | `limit`: the allowed maximum |
//! | `aggregate`, `restart` | memory for a million groups, and restart time with that state | `limit` |
//! | `scaling-OPERATOR` | CPU time for ten times the input, as a multiple, with all state kept open | `limit` |
//! | `windowed` | rate through the log with a windowed aggregate, which must be at least half the reference | `plain`: the same pipeline without it |

mod aggregate;
mod lookup;
mod scaling;

use std::{sync::Arc, time::Instant};

use anyhow::{Context as _, anyhow};
use hermod_engine::{
    AcknowledgmentLevel, BufferPlan, EdgeDocument, Engine, EngineOptions, StepDocument,
    WorkflowPlan,
};
use hermod_sdk::Message;
use serde_json::{Value, json};
use vrl::{
    compiler::{TargetValue, TimeZone, runtime::Runtime},
    value::Secrets,
};

use crate::{
    case::BenchCase,
    engine::{
        memory::{MemorySourceFactory, NullSinkFactory, SourceLimit},
        plan, run_plan,
    },
    options::BenchOptions,
    report::BenchReport,
};

/// Typical programs: each reads a few fields and sets one or two.
const PROGRAMS: [&str; 5] = [
    ".total = to_float!(.price) * to_float!(.amount)",
    ".country = upcase(string!(.country))",
    "if to_float!(.total) > 100 { .size = \"large\" } else { .size = \"small\" }",
    ".customer.name = string!(.customer.first) + \" \" + string!(.customer.last)",
    "del(.internal)",
];

/// Returns one step of each type with its configuration.
fn step_configs() -> [(&'static str, Value); 9] {
    [
        (
            "filter",
            json!({"field": "price", "operator": ">", "value": 1}),
        ),
        ("condition", json!({"vrl": "to_float!(.price) > 1"})),
        ("mapping", json!({"fields": {"seen": true}})),
        ("rename", json!({"fields": {"country": "customer.country"}})),
        ("drop_fields", json!({"fields": ["internal"]})),
        ("convert", json!({"fields": ["ordered"], "to": "time"})),
        ("mask", json!({"names": ["*mail*"], "way": "email"})),
        (
            "router",
            json!({"rules": [{"label": "other", "vrl": "is_null(.price)"}]}),
        ),
        (
            "validate",
            json!({"schema": {"type": "object", "required": ["price"]}}),
        ),
    ]
}

/// Runs all workloads.
pub(crate) fn run(options: &BenchOptions, report: &mut BenchReport) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()?;
    let messages = Arc::new((0..1024).map(message).collect::<Vec<_>>());
    let count = options.pick(50_000, 100_000);
    let measure =
        |steps: &[(&str, Value)]| runtime.block_on(measure_steps(messages.clone(), count, steps));
    if options.is_selected("programs") {
        let mut case = BenchCase::new("programs", "messages/s", "vrl");
        let programs = PROGRAMS.map(|text| ("mapping", json!({"vrl": text})));
        for _ in 0..options.runs {
            case.sample("vrl", measure_vrl(&messages, count)?);
            case.sample("hermod", measure(&programs)?);
        }
        report.add(&case)?;
    }
    for (kind, config) in step_configs() {
        if !options.is_selected(kind) {
            continue;
        }
        let mut case = BenchCase::new(kind, "µs", "first");
        for _ in 0..options.runs {
            let one_step_us = 1e6 / measure(&[(kind, config.clone())])?;
            let nine_steps_us = 1e6 / measure(&vec![(kind, config.clone()); 9])?;
            case.sample("first", one_step_us);
            case.sample("hermod", (nine_steps_us - one_step_us) / 8.0);
        }
        report.add(&case)?;
    }
    if options.is_selected("lookup") {
        lookup::run(&runtime, &messages, count, (options, report))?;
    }
    if options.is_selected("aggregate") || options.is_selected("restart") {
        aggregate::run(&runtime, (options, report))?;
    }
    scaling::run(&runtime, options, report)
}

/// Returns an order of about 1 KiB.
fn message(number: u64) -> Message {
    let lines = (0..8).map(|line| json!({"sku": format!("{number}-{line}"), "text": "a thing that somebody has ordered", "price": 12.5}));
    let order = json!({
        "id": number, "price": 12.50, "amount": 3 + number % 50, "country": "de", "ordered": 1_700_000_000 + number,
        "customer": {"first": "Jane", "last": "Doe", "mail": "jane.doe@example.com", "note": "rings twice, and leaves the parcel behind the house"},
        "internal": {"shelf": number % 97, "picked": true}, "lines": lines.collect::<Vec<_>>(),
    });
    Message::new(format!("order-{number}"), order.to_string())
}

/// Measures the engine with a chain of steps.
async fn measure_steps(
    messages: Arc<Vec<Message>>,
    count: u64,
    steps: &[(&str, Value)],
) -> anyhow::Result<f64> {
    let engine = Engine::new(EngineOptions::default());
    let buffer = BufferPlan::Ring {
        messages: 16 * 1024,
        bytes: 64 << 20,
    };
    let source = Arc::new(MemorySourceFactory::new(
        messages,
        SourceLimit::Messages(count),
        u64::MAX,
    ));
    let sink = Arc::new(NullSinkFactory::default());
    let mut plan = plan::plan(
        buffer,
        AcknowledgmentLevel::Delivered,
        source.clone(),
        sink.clone(),
    );
    insert_steps(&mut plan, steps)?;
    if steps.iter().any(|(kind, _)| *kind == "lookup") {
        plan.sinks.push(lookup::lookup_plan());
    }
    run_plan(&engine, plan, &source, &sink).await
}

/// Inserts a chain of steps into the graph's only edge.
fn insert_steps(plan: &mut WorkflowPlan, steps: &[(&str, Value)]) -> anyhow::Result<()> {
    let original_edge = plan.graph.edges.pop().context("the graph has no edge")?;
    let edge = |from: &str, to: &str, label: &str| EdgeDocument {
        id: String::new(),
        source_id: from.to_owned(),
        target_id: to.to_owned(),
        label: label.to_owned(),
        source_handle: String::new(),
    };
    let (mut from, mut label) = (original_edge.source_id, "");
    for (index, (kind, config)) in steps.iter().enumerate() {
        let id = format!("{kind}-{index}");
        plan.graph.edges.push(edge(&from, &id, label));
        plan.graph.nodes.push(StepDocument {
            id: id.clone(),
            kind: (*kind).to_owned(),
            ref_id: String::new(),
            config: config.as_object().cloned().unwrap_or_default(),
        });
        label = match *kind {
            "condition" => "true",
            "router" => "default",
            _ => "",
        };
        from = id;
    }
    plan.graph
        .edges
        .push(edge(&from, &original_edge.target_id, label));
    Ok(())
}

/// Measures the bare library: parses the JSON, runs the five programs in sequence and serializes
/// the result.
fn measure_vrl(messages: &[Message], count: u64) -> anyhow::Result<f64> {
    let functions = vrl::stdlib::all();
    let compile = |text: &str| {
        let compiled = vrl::compiler::compile(text, &functions);
        compiled.map_err(|error| anyhow!("{text}: {error:?}"))
    };
    let programs = PROGRAMS.iter().map(|text| compile(text));
    let programs = programs.collect::<anyhow::Result<Vec<_>>>()?;
    let zone = TimeZone::parse("UTC").unwrap_or_default();
    let (started, mut bytes) = (Instant::now(), 0);
    for message in messages.iter().cycle().take(usize::try_from(count)?) {
        let parsed: Value = serde_json::from_slice(&message.payload.bytes())?;
        let mut target = TargetValue {
            value: parsed.into(),
            metadata: vrl::value::Value::Object(vrl::value::ObjectMap::new()),
            secrets: Secrets::new(),
        };
        for program in &programs {
            let mut runtime = Runtime::default();
            let result = runtime.resolve(&mut target, &program.program, &zone);
            result.map_err(|error| anyhow!("{error}"))?;
        }
        bytes += serde_json::to_vec(&target.value)?.len();
    }
    anyhow::ensure!(bytes > 0, "no output was produced");
    Ok(count as f64 / started.elapsed().as_secs_f64())
}
