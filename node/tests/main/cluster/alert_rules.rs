//! The alert rules that need three nodes fire under their real conditions, and resolve.

use std::{os::unix::fs::FileExt as _, sync::atomic::Ordering};

use serde_json::{Value, json};

use super::ClusterScenario;
use crate::{
    documents::webhook_to_file,
    platform::{
        alert_rules::{
            AlertState, NODE_LOSS_ALERTS, UNFIT_NODE_ALERTS, immediate_rules, wait_for_alerts,
        },
        create_setting, post,
    },
    process::wait_for,
};

impl ClusterScenario {
    pub(super) fn alert_without_delay(&self) {
        let address = self.cluster.running_node(0).address;
        create_setting(
            address,
            &self.cluster.token,
            "alert_rules",
            &immediate_rules(),
        );
    }

    pub(super) fn wait_for_alerts(&self, kinds: &[&str], state: AlertState) {
        wait_for_alerts(kinds, state, || self.get("/api/alerts"));
    }
}

#[test]
#[ignore = "long: an alert resolves after a minute"]
fn rules_for_a_lost_node_fire_and_resolve() {
    let mut scenario = ClusterScenario::with_buffer(&json!({"type": "file"}));
    let mut replicated = webhook_to_file();
    replicated["workflow"]["id"] = "replicated".into();
    replicated["workflow"]["buffer"] = json!({"type": "cluster"});
    replicated["workflow"]["nodes"][0]["ref_id"] = "other".into();
    replicated["sources"][0] =
        json!({"id": "other", "type": "webhook", "config": {"path": "other"}});
    replicated["workflow"]["nodes"][1]["ref_id"] = "other".into();
    replicated["sinks"][0] = json!({"id": "other", "type": "sse", "config": {"stream": "other"}});

    let cluster = &scenario.cluster;
    cluster.post("/api/workflows/import", &replicated);
    cluster.post("/api/workflows/replicated/start", &json!({}));
    wait_for("the buffer group", || {
        post(cluster.running_node(0).address, "other", b"{}") == 200
    });
    scenario.alert_without_delay();

    let owner = cluster.wait_for_owner();
    scenario.orphan_backlog(owner, 3);
    scenario.wait_for_alerts(&NODE_LOSS_ALERTS, AlertState::Firing);

    scenario.service.unavailable.store(false, Ordering::SeqCst);
    scenario.cluster.nodes[owner] = Some(scenario.cluster.start_node(owner));
    scenario.wait_for_delivery();
    scenario.wait_for_alerts(&NODE_LOSS_ALERTS, AlertState::Resolved);
}

#[test]
#[ignore = "long: an alert resolves after a minute"]
fn rules_for_a_wrong_clock_and_a_slow_disk_fire_and_resolve() {
    let mut scenario = ClusterScenario::with_buffer(&Value::Null);
    scenario.alert_without_delay();

    scenario.cluster.restart_with_clock(1, "-1h");
    let sync_ms = scenario.cluster.restart_with_sync_control(2);
    sync_ms.write_all_at(&400_u64.to_ne_bytes(), 0).unwrap();
    scenario.wait_for_alerts(&UNFIT_NODE_ALERTS, AlertState::Firing);

    sync_ms.write_all_at(&0_u64.to_ne_bytes(), 0).unwrap();
    scenario.cluster.restart_with_environment(1, "");
    scenario.wait_for_alerts(&UNFIT_NODE_ALERTS, AlertState::Resolved);
}
