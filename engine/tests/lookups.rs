//! Tests of messages that wait for lookup results.

use std::sync::{
    Arc, Mutex,
    atomic::{AtomicBool, Ordering::SeqCst},
};

use async_trait::async_trait;
use hermod_engine::{
    AcknowledgmentLevel, Engine, SinkPlan, Workflow, WorkflowPlan, WorkflowRunState,
};
use hermod_sdk::{
    ConfigProblems, ConnectorError, ErrorKind, Lookup, LookupQuery, LookupResult, Message,
    Position, PositionError, Source, SourceContext, SourceFactory,
};
use serde_json::{Value, json};

use crate::kit::{
    MemorySink, MemorySource, OpenFuture, edge, engine, node, open_log, plan, push_source,
    sink_plan, wait_until,
};

/// The key whose result has a number with a thousands separator.
const GROUPED_KEY: i64 = -1000;

/// A lookup source that doubles numbers and records each request.
#[derive(Clone, Default)]
pub(crate) struct DoublingLookup(Arc<DoublingLookupState>);

impl DoublingLookup {
    pub(crate) fn fail_on(&self, key: Value) {
        *self.0.failing_key.lock().unwrap() = key;
    }
}

#[derive(Default)]
struct DoublingLookupState {
    requests: Mutex<Vec<Vec<Value>>>,
    is_down: AtomicBool,
    requests_each_key: AtomicBool,
    failing_key: Mutex<Value>,
    is_misconfigured: AtomicBool,
}

#[async_trait]
impl Lookup for DoublingLookup {
    async fn find(&self, keys: &[Vec<Value>]) -> Result<Vec<LookupResult>, ConnectorError> {
        let requested = keys.iter().map(|key| key[0].clone()).collect();
        self.0.requests.lock().unwrap().push(requested);
        if self.0.is_down.load(SeqCst) || keys[0][0] == *self.0.failing_key.lock().unwrap() {
            let message = "the database is away";
            return Err(ConnectorError::new(ErrorKind::Unavailable, message));
        }
        if self.0.is_misconfigured.load(SeqCst) {
            let error = ConnectorError::new(ErrorKind::ACTION_REQUIRED, "no such table: doubles");
            return Err(error.with_remedy("correct `table`"));
        }
        let resolve = |key: &Vec<Value>| match key[0].as_i64() {
            Some(GROUPED_KEY) => LookupResult::Found(json!({"n": 0, "price": "1.000"})),
            Some(number) if number < 1_000_000 => LookupResult::Found(json!({"n": 2 * number})),
            Some(_) => LookupResult::Nothing,
            None => LookupResult::Refused("it is no number".to_owned()),
        };
        Ok(keys.iter().map(resolve).collect())
    }

    fn requests_each_key(&self) -> bool {
        self.0.requests_each_key.load(SeqCst)
    }

    fn decimal_comma(&self) -> Option<bool> {
        Some(true)
    }
}

impl SourceFactory for DoublingLookup {
    fn open(
        &self,
        position: Option<Position>,
        cx: SourceContext,
    ) -> OpenFuture<'_, Box<dyn Source>> {
        drop((position, cx));
        unreachable!("nothing is read from it")
    }

    fn probe(&self) -> OpenFuture<'_, ()> {
        Box::pin(async { Ok(()) })
    }

    fn covers(&self, position: &Position, other: &Position) -> Result<bool, PositionError> {
        MemorySource::default().covers(position, other)
    }

    fn lookup(&self, query: &LookupQuery) -> Result<Arc<dyn Lookup>, ConfigProblems> {
        assert_eq!(query.by, ["n"]);
        Ok(Arc::new(self.clone()))
    }
}

/// Builds a plan that doubles a number twice, so the second lookup depends on the result of the
/// first.
fn chained_lookup_plan(doubles: &DoublingLookup, sink: &MemorySink) -> WorkflowPlan {
    let lookup_source = SinkPlan::for_lookup("doubles", "memory", Arc::new(doubles.clone()));
    let mut plan = plan("w", push_source(), vec![sink_plan("out", sink)]);
    plan.sinks.push(lookup_source);
    plan.acknowledge = AcknowledgmentLevel::Durable;
    let once = json!({"source": "doubles", "keys": ["n"], "to": "once"});
    let twice = json!({"source": "doubles", "keys": ["once.n"], "value": "n", "to": "twice"});
    plan.graph.nodes.push(node("once", "lookup", "", once));
    plan.graph.nodes.push(node("twice", "lookup", "", twice));
    plan.graph.edges = vec![
        edge("source", "once", ""),
        edge("once", "twice", ""),
        edge("twice", "to-out", ""),
    ];
    plan
}

async fn start_running(engine: &Engine, plan: WorkflowPlan) -> Workflow {
    let workflow = engine.start(plan).await.unwrap();
    wait_until("the workflow is running", || {
        workflow.status().state == WorkflowRunState::Running
    })
    .await;
    workflow
}

async fn submit(workflow: &Workflow, numbers: impl Iterator<Item = Value>) {
    let message =
        |(index, n): (usize, Value)| Message::new(index.to_string(), json!({"n": n}).to_string());
    let messages = numbers.enumerate().map(message).collect();
    workflow.ingress().unwrap().submit(messages).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i4_lookups_are_batched_per_chunk_and_order_is_preserved() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (doubles, sink) = (DoublingLookup::default(), MemorySink::new());
    let workflow = start_running(&engine(Some(&log)), chained_lookup_plan(&doubles, &sink)).await;
    submit(&workflow, (0..300).map(|n| json!(n % 100 + 200))).await;
    wait_until("all are delivered", || sink.count() == 300).await;
    let expected: Vec<String> = (0..300).map(|n| n.to_string()).collect();
    assert_eq!(sink.ids(), expected);
    assert_eq!(
        *sink.payloads()[7],
        *br#"{"n":207,"once":{"n":414},"twice":828}"#
    );
    let requested = doubles.0.requests.lock().unwrap().clone();
    let sizes: Vec<usize> = requested.iter().map(Vec::len).collect();
    assert_eq!(sizes, [100, 100], "one query per step, no duplicate keys");
    // Evaluations that were discarded while lookups were pending are not counted.
    let nodes = workflow.counts().nodes;
    let processed: Vec<u64> = nodes.iter().map(|node| node.processed).collect();
    assert_eq!(processed, [300; 4]);
}

#[tokio::test(flavor = "multi_thread")]
async fn lookup_outage_is_waited_out_without_dead_letters() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (doubles, sink) = (DoublingLookup::default(), MemorySink::new());
    doubles.0.is_down.store(true, SeqCst);
    let workflow = start_running(&engine(Some(&log)), chained_lookup_plan(&doubles, &sink)).await;
    submit(&workflow, (0..10).map(Value::from)).await;
    let reason_contains = |text: &str| {
        let reason = workflow.status().reason.unwrap_or_default();
        reason.contains(text)
    };
    wait_until("the cause is shown", || {
        reason_contains(
            "step `once` cannot get a response from source `doubles` yet: the database is away",
        )
    })
    .await;
    doubles.0.is_misconfigured.store(true, SeqCst);
    doubles.0.is_down.store(false, SeqCst);
    wait_until("the fix is suggested", || {
        reason_contains("no such table: doubles. To fix it: correct `table`")
    })
    .await;
    doubles.0.is_misconfigured.store(false, SeqCst);
    wait_until("all are delivered", || sink.count() == 10).await;
    assert_eq!(workflow.status().dead_letters, Some(0));
    wait_until("the reason is cleared", || {
        workflow.status().reason.is_none()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_key_fails_only_its_message() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (doubles, sink) = (DoublingLookup::default(), MemorySink::new());
    let workflow = start_running(&engine(Some(&log)), chained_lookup_plan(&doubles, &sink)).await;
    submit(
        &workflow,
        [json!(1), json!("x"), json!(2_000_000)].into_iter(),
    )
    .await;
    wait_until("the others are delivered", || sink.count() == 2).await;
    assert_eq!(sink.ids(), ["0", "2"]);
    assert_eq!(
        *sink.payloads()[1],
        *br#"{"n":2000000,"once":null,"twice":null}"#
    );
    let dlq = workflow.dead_letters().unwrap();
    wait_until("the dead letter is stored", || dlq.get(0).is_ok()).await;
    let reason = dlq.get(0).unwrap().reason;
    assert_eq!(
        reason,
        "cannot look up this key in `doubles`: it is no number"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_result_keeps_its_decimal_comma() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let sink = MemorySink::new();
    let plan = chained_lookup_plan(&DoublingLookup::default(), &sink);
    let workflow = start_running(&engine(Some(&log)), plan).await;

    submit(&workflow, std::iter::once(json!(GROUPED_KEY))).await;
    wait_until("it is delivered", || sink.count() == 1).await;

    let enriched = sink.state.written.lock().unwrap()[0].clone();
    assert_eq!(&**enriched.metadata.get("decimal_comma").unwrap(), "true");
    workflow.drain(std::time::Duration::from_mins(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i14_only_the_failing_key_is_asked_for_again() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let sink = MemorySink::new();
    let doubles = DoublingLookup::default();
    doubles.0.requests_each_key.store(true, SeqCst);
    *doubles.0.failing_key.lock().unwrap() = json!(250);
    let workflow = start_running(&engine(Some(&log)), chained_lookup_plan(&doubles, &sink)).await;

    submit(&workflow, (200..300).map(Value::from)).await;
    wait_until("the earlier messages have moved on", || sink.count() == 50).await;
    wait_until("the cause is shown", || workflow.status().reason.is_some()).await;
    assert_eq!(
        workflow.status().reason.unwrap(),
        "step `once` cannot get a response from source `doubles` yet: the database is away; \
         message `50` and all later ones wait for it"
    );
    *doubles.0.failing_key.lock().unwrap() = Value::Null;
    wait_until("all are delivered", || sink.count() == 100).await;

    let expected: Vec<String> = (0..100).map(|n| n.to_string()).collect();
    assert_eq!(sink.ids(), expected);
    let requests = doubles.0.requests.lock().unwrap();
    assert_eq!(requests.iter().filter(|keys| keys[0] != 250).count(), 199);
}
