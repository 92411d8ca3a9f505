//! Waits for all backlogs to drain and produces the verdict.

use std::{
    collections::HashSet,
    time::{Duration, Instant},
};

use anyhow::{Context as _, bail, ensure};
use serde_json::{Value, json};

use super::{
    ChaosCluster, OPERATION_TIMEOUT, REGISTERS,
    effects::{DeliveryVerdict, SinkEffects},
    key_order::{self, KeyOrderVerdict},
    pushes::PushHistory,
    registers::{self, RegisterHistory},
    report::{ChaosReport, MAX_LISTED_IDS},
};

/// Time allowed for draining.
const DRAIN_TIMEOUT: Duration = Duration::from_mins(4);

/// How long all nodes must report an empty backlog before missing messages count as lost.
const QUIET_PERIOD: Duration = Duration::from_secs(20);

/// The results of comparing the database with the recorded history.
struct SinkVerdicts {
    pushed: DeliveryVerdict,
    generated: DeliveryVerdict,
    key_order: KeyOrderVerdict,
    dead_letters: usize,
}

/// Waits until all messages are delivered, then compares the effects with the recorded history.
pub(super) fn drain_and_verify(
    cluster: &mut ChaosCluster,
    push_history: &PushHistory,
    register_history: &RegisterHistory,
) -> anyhow::Result<(ChaosReport, KeyOrderVerdict)> {
    eprintln!("all nodes are up; draining");
    cluster
        .balanced_client()
        .post("/api/workflows/generated/stop", &json!({}))?;
    let verdicts = drain(cluster, push_history)?;
    let (pushed, generated) = (verdicts.pushed, verdicts.generated);
    let registers = registers::check(register_history, &last_values(cluster)?);
    let acknowledged = push_history
        .pushes
        .iter()
        .filter(|push| push.acknowledged_at.is_some())
        .count();
    let truncated = |lists: [&Vec<String>; 2]| -> Vec<String> {
        lists
            .into_iter()
            .flatten()
            .take(MAX_LISTED_IDS)
            .cloned()
            .collect()
    };
    let acknowledged_writes = register_history
        .writes
        .iter()
        .filter(|write| write.outcome == registers::RegisterWriteOutcome::Acknowledged)
        .count();
    let totals = ChaosReport {
        nemesis: "",
        rounds: 0,
        sent: push_history.pushes.len() as u64,
        acknowledged: acknowledged as u64,
        delivered: pushed.delivered,
        lost: (pushed.lost.len() + generated.lost.len()) as u64,
        lost_ids: truncated([&pushed.lost, &generated.lost]),
        dead_lettered: verdicts.dead_letters as u64,
        duplicated: pushed.duplicated,
        duplicated_by_platform: (pushed.unexplained_duplicates.len()
            + generated.unexplained_duplicates.len()) as u64,
        duplicated_ids: truncated([
            &pushed.unexplained_duplicates,
            &generated.unexplained_duplicates,
        ]),
        generated: generated.delivered,
        stale_effects: pushed.stale + generated.stale,
        inversions: (pushed.inversions.len() + generated.inversions.len()) as u64,
        strangers: pushed.unexpected.len() as u64,
        metadata_writes: acknowledged_writes as u64,
        metadata_violations: registers.violations.len() as u64,
        metadata_faults: registers
            .violations
            .into_iter()
            .take(MAX_LISTED_IDS)
            .collect(),
        stale_reads: registers.stale_reads,
        api_back_ms: super::DurationSummary::default(),
        workflow_back_ms: super::DurationSummary::default(),
        workflow_restarted_ms: super::DurationSummary::default(),
        api_gap_ms: super::DurationSummary::default(),
        workflow_gap_ms: super::DurationSummary::default(),
        push_answers: push_history.status_counts.clone(),
        write_answers: register_history.status_counts.clone(),
        victims: std::collections::BTreeMap::new(),
        seed: 0,
        duration_s: 0,
    };
    Ok((totals, verdicts.key_order))
}

fn drain(cluster: &mut ChaosCluster, push_history: &PushHistory) -> anyhow::Result<SinkVerdicts> {
    let started = Instant::now();
    let mut quiet_since = None;
    loop {
        cluster.ensure_running()?;
        let backlog = remaining_backlog(cluster);
        if matches!(&backlog, Ok(None)) {
            let quiet_start = *quiet_since.get_or_insert_with(Instant::now);
            let verdicts = compare(cluster, push_history)?;
            let nothing_lost =
                verdicts.pushed.lost.is_empty() && verdicts.generated.lost.is_empty();
            if nothing_lost || quiet_start.elapsed() > QUIET_PERIOD {
                return Ok(verdicts);
            }
        } else {
            quiet_since = None;
        }
        if started.elapsed() > DRAIN_TIMEOUT {
            let SinkVerdicts {
                pushed, generated, ..
            } = compare(cluster, push_history)?;
            bail!(
                "the cluster did not drain: {}; {} pushed and {} generated messages are missing",
                match backlog {
                    Ok(backlog) => backlog.unwrap_or_default(),
                    Err(error) => format!("{error:#}"),
                },
                pushed.lost.len(),
                generated.lost.len()
            );
        }
        std::thread::sleep(Duration::from_millis(500));
    }
}

/// Describes the remaining backlog, or returns `None` if the cluster has drained.
fn remaining_backlog(cluster: &ChaosCluster) -> anyhow::Result<Option<String>> {
    let mut client = cluster.balanced_client();
    let backlogs = client.get("/api/backlogs")?;
    if backlogs["data"]
        .as_array()
        .is_none_or(|data| !data.is_empty())
    {
        return Ok(Some(backlogs.to_string()));
    }
    let pushed = client.get("/api/workflows/pushed/status")?;
    if pushed["state"] != "running" || pushed["buffered"] != 0 {
        return Ok(Some(pushed.to_string()));
    }
    let generated = client.get("/api/workflows/generated")?;
    if generated["status"]["state"] != "stopped" {
        return Ok(Some(generated.to_string()));
    }
    Ok(None)
}

fn compare(cluster: &ChaosCluster, push_history: &PushHistory) -> anyhow::Result<SinkVerdicts> {
    let mut dead_letters = HashSet::new();
    collect_dead_letters(cluster, "pushed", &mut dead_letters)?;
    collect_dead_letters(cluster, "generated", &mut dead_letters)?;
    let pushed = SinkEffects::read(&*cluster.database, "pushed")?;
    let generated = SinkEffects::read(&*cluster.database, "generated")?;
    Ok(SinkVerdicts {
        pushed: pushed.verify_pushed(&push_history.pushes, &dead_letters),
        generated: generated.verify_generated(&dead_letters),
        key_order: key_order::check(&pushed.rows, &push_history.pushes, &dead_letters),
        dead_letters: dead_letters.len(),
    })
}

fn collect_dead_letters(
    cluster: &ChaosCluster,
    workflow: &str,
    dead_letters: &mut HashSet<String>,
) -> anyhow::Result<()> {
    let path = format!("/api/workflows/{workflow}/dead-letters?closed=true&limit=1000");
    let page = cluster.balanced_client().get(&path)?;
    let unresponsive = |node: &Value| node["answered"] != true;
    let nodes = page["nodes"]
        .as_array()
        .context("the dead-letter response lists no nodes")?;
    ensure!(
        !nodes.iter().any(unresponsive),
        "a node did not report its dead letters: {page}"
    );
    let entries = page["data"]
        .as_array()
        .context("the dead-letter response has no `data` array")?;
    ensure!(
        entries.len() < 1000,
        "the dead letters do not fit on one page"
    );
    let ids = entries
        .iter()
        .filter_map(|entry| entry["message_id"].as_str());
    dead_letters.extend(ids.map(str::to_owned));
    Ok(())
}

/// Reads the final register values, waiting until all nodes agree on them.
fn last_values(cluster: &ChaosCluster) -> anyhow::Result<Vec<u64>> {
    let started = Instant::now();
    loop {
        let mut values_by_node = Vec::new();
        for node in &cluster.members {
            let mut client = cluster.node_client(*node);
            let values = (0..REGISTERS)
                .map(|register| {
                    let path = format!("/api/workflows/{}", registers::name(register));
                    registers::value(&client.get(&path)?)
                })
                .collect::<anyhow::Result<Vec<u64>>>()?;
            values_by_node.push(values);
        }
        if values_by_node
            .iter()
            .all(|values| *values == values_by_node[0])
        {
            return Ok(values_by_node.swap_remove(0));
        }
        ensure!(
            started.elapsed() < OPERATION_TIMEOUT,
            "the nodes disagree on the register values: {values_by_node:?}"
        );
        std::thread::sleep(Duration::from_millis(100));
    }
}
