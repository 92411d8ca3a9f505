//! Tests that an erasure reaches workflows that do not run, and only what is obsolete (I15).

use std::{error::Error, sync::Arc, time::Duration};

use async_trait::async_trait;
use hermod_engine::{
    AcknowledgmentLevel, Engine, Workflow, WorkflowPlan,
    internal::{ErasureTrimmer, GatedFormat, WorkflowDefinitions, allow_formats},
};
use hermod_sdk::Message;
use hermod_wal::Log;
use serde_json::{Map, Value, json};
use tempfile::TempDir;
use tokio::time::Instant;

use crate::kit::{
    MemorySink, WriteAction, edge, engine, node, open_log, plan, push_source, sink_plan, wait_until,
};

/// One saved workflow. `null` stands for a store that is unreachable.
struct SavedWorkflow(Value);

#[async_trait]
impl WorkflowDefinitions for SavedWorkflow {
    async fn find(
        &self,
        _: &str,
    ) -> Result<Option<Map<String, Value>>, Box<dyn Error + Send + Sync>> {
        Ok(Some(self.0.as_object().ok_or("unreachable")?.clone()))
    }
}

struct ErasureScenario {
    sink: MemorySink,
    plan: WorkflowPlan,
    engine: Engine,
    log: Log,
    dir: TempDir,
}

impl ErasureScenario {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let log = open_log(dir.path());
        let sink = MemorySink::new();
        let mut plan = plan("w", push_source(), vec![sink_plan("out", &sink)]);
        plan.acknowledge = AcknowledgmentLevel::Durable;
        Self {
            sink,
            plan,
            engine: engine(Some(&log)),
            log,
            dir,
        }
    }

    fn with_keep(mut self, for_ms: u64) -> Self {
        let config = json!({"keep": {"for_ms": for_ms, "bytes": 1 << 30}});
        self.plan.graph.nodes[0] = node("source", "source", "in", config);
        self
    }

    fn with_step(mut self, kind: &str, config: Value) -> Self {
        self.plan.graph.nodes.push(node("step", kind, "", config));
        self.plan.graph.edges = vec![edge("source", "step", ""), edge("step", "to-out", "")];
        self
    }

    async fn start(&self) -> Workflow {
        self.engine.start(self.plan.clone()).await.unwrap()
    }

    /// Replaces the engine, so that only what is stored is known of the workflow.
    async fn stop(&mut self, workflow: Workflow) {
        workflow.drain(Duration::from_secs(30)).await;
        workflow.ended().await;
        self.engine = engine(Some(&self.log));
    }

    fn trimmer(&self, saved: Option<Value>) -> ErasureTrimmer {
        let definitions = saved.map(|saved| Arc::new(SavedWorkflow(saved)) as _);
        ErasureTrimmer::new(self.engine.clone(), definitions)
    }

    /// Returns whether the round was complete.
    async fn erase(&self, trimmer: &mut ErasureTrimmer) -> bool {
        let round_ms = trimmer.begin_round();
        let deadline = Instant::now() + Duration::from_secs(30);
        let trimmed_ms = trimmer.trim(deadline).await;
        self.log.erase().unwrap();
        trimmed_ms == Some(round_ms)
    }

    fn is_on_disk(&self, name: &str) -> bool {
        let mark = format!("MARK-{name}-");
        std::fs::read_dir(self.dir.path()).unwrap().any(|file| {
            let contents = std::fs::read(file.unwrap().path()).unwrap_or_default();
            memchr::memmem::find(&contents, mark.as_bytes()).is_some()
        })
    }

    async fn erase_until_gone(&self, name: &str) {
        let mut trimmer = self.trimmer(None);
        let deadline = Instant::now() + Duration::from_mins(1);
        while self.is_on_disk(name) {
            assert!(Instant::now() < deadline, "`{name}` is still on disk");
            assert!(self.erase(&mut trimmer).await);
        }
    }
}

async fn send(workflow: &Workflow, names: &[&str]) {
    let messages = names
        .iter()
        .map(|name| Message::new("", json!({"note": format!("MARK-{name}-")}).to_string()));
    let ingress = workflow.ingress().unwrap();
    ingress.submit(messages.collect()).await.unwrap();
}

async fn deliver(workflow: &Workflow, names: &[&str]) {
    send(workflow, names).await;
    wait_until("the backlog is gone", || workflow.status().buffered == 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i15_retained_messages_expire_without_a_run_but_a_backlog_stays() {
    let mut scenario = ErasureScenario::new().with_keep(500);
    let workflow = scenario.start().await;
    deliver(&workflow, &["delivered"]).await;
    scenario.stop(workflow).await;

    scenario.sink.set_down(true);
    let workflow = scenario.start().await;
    send(&workflow, &["waiting"]).await;
    workflow.abort();
    workflow.ended().await;

    scenario.erase_until_gone("delivered").await;
    assert!(scenario.erase(&mut scenario.trimmer(Some(json!({})))).await);
    scenario.sink.set_down(false);
    let _workflow = scenario.start().await;
    wait_until("the backlog arrives", || scenario.sink.count() == 2).await;
    assert_eq!(scenario.sink.payloads()[1], r#"{"note":"MARK-waiting-"}"#);
}

#[tokio::test(flavor = "multi_thread")]
async fn i15_saved_keep_of_a_stopped_workflow_outranks_that_of_its_last_run() {
    let mut scenario = ErasureScenario::new().with_keep(3_600_000);
    let workflow = scenario.start().await;
    deliver(&workflow, &["kept"]).await;
    scenario.stop(workflow).await;

    for (saved, is_complete, is_kept) in [
        (None, true, true),
        (Some(Value::Null), false, true),
        (Some(json!({"keep": {"for": "soon"}})), true, true),
        (Some(json!({"keep": {}})), true, true),
        (Some(json!({})), true, false),
    ] {
        let mut trimmer = scenario.trimmer(saved.clone());
        assert_eq!(scenario.erase(&mut trimmer).await, is_complete, "{saved:?}");
        assert_eq!(scenario.is_on_disk("kept"), is_kept, "{saved:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i15_run_without_keep_retains_nothing_even_while_it_is_idle() {
    let mut scenario = ErasureScenario::new().with_keep(3_600_000);
    let workflow = scenario.start().await;
    deliver(&workflow, &["kept"]).await;
    scenario.stop(workflow).await;

    scenario.plan.graph.nodes[0].config.clear();
    let _workflow = scenario.start().await;
    assert!(scenario.erase(&mut scenario.trimmer(None)).await);
    assert!(!scenario.is_on_disk("kept"));
}

#[tokio::test(flavor = "multi_thread")]
async fn i15_round_is_complete_only_once_discarded_dead_letters_are_gone() {
    let mut scenario = ErasureScenario::new();
    scenario.sink.set_responder(|_| WriteAction::Reject);
    let workflow = scenario.start().await;
    deliver(&workflow, &["open", "discarded"]).await;
    scenario.stop(workflow).await;
    let queue = scenario.engine.dead_letters("w").unwrap();
    queue.discard(&[1]).await.unwrap();

    for is_allowed in [false, true] {
        allow_formats(&scenario.engine, |format| {
            format != GatedFormat::KeptDeadLetters || is_allowed
        });
        let mut trimmer = scenario.trimmer(None);
        assert_eq!(scenario.erase(&mut trimmer).await, is_allowed);
        assert_eq!(scenario.is_on_disk("discarded"), !is_allowed);
    }
    assert!(queue.get(0).unwrap().contains("MARK-open-"));
}

#[tokio::test(flavor = "multi_thread")]
async fn i15_operator_keeps_only_what_it_holds_whether_it_runs_or_not() {
    for is_stopped in [false, true] {
        let config = json!({"size": 2, "within": "1h"});
        let mut scenario = ErasureScenario::new().with_step("collect", config);
        let workflow = scenario.start().await;
        for name in ["sent", "sent", "held"] {
            deliver(&workflow, &[name]).await;
        }
        wait_until("the pair arrives", || scenario.sink.count() == 1).await;
        scenario.stop(workflow).await;
        assert!(scenario.is_on_disk("sent"));

        let mut running = None;
        if !is_stopped {
            running = Some(scenario.start().await);
        }
        assert!(scenario.erase(&mut scenario.trimmer(None)).await);
        assert!(!scenario.is_on_disk("sent"));
        if let Some(workflow) = running {
            scenario.stop(workflow).await;
        }

        send(&scenario.start().await, &["last"]).await;
        wait_until("the next pair arrives", || scenario.sink.count() == 2).await;
        let pair = scenario.sink.payloads().remove(1);
        assert!(String::from_utf8_lossy(&pair).contains("MARK-held-"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i15_groups_of_a_stopped_counter_expire() {
    let config = json!({"by": ["note"], "to": "seen", "forget_after": "1s"});
    let mut scenario = ErasureScenario::new().with_step("count", config);
    let workflow = scenario.start().await;
    deliver(&workflow, &["group"]).await;
    scenario.stop(workflow).await;

    scenario.erase_until_gone("group").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i15_large_state_survives_its_rewrite() {
    let config = json!({"by": ["note"], "to": "seen"});
    let mut scenario = ErasureScenario::new().with_step("count", config);
    let names: Vec<_> = (0..4000).map(|n| format!("{n:0100}")).collect();
    let names: Vec<_> = names.iter().map(String::as_str).collect();

    for _ in 0..2 {
        let workflow = scenario.start().await;
        for names in names.chunks(1000) {
            deliver(&workflow, names).await;
        }
        scenario.stop(workflow).await;
        assert!(scenario.erase(&mut scenario.trimmer(None)).await);
    }

    let payloads = scenario.sink.payloads();
    let repeated = payloads
        .iter()
        .filter(|payload| payload.ends_with(br#""seen":2}"#));
    assert_eq!(repeated.count(), names.len());
}
