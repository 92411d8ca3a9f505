//! Each default alert rule fires under its real condition, and resolves when that ends.
//!
//! An alert resolves only after a minute, so each test covers several rules at once. Those that need
//! three nodes are in `cluster::alert_rules` and `cluster::restored_disks`.

use std::{
    collections::BTreeSet,
    fs,
    path::Path,
    process::Command,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::SeqCst},
    },
    time::Duration,
};

use hermod_alerts::AlertRules;
use hermod_testkit::{MockHttpAction, MockHttpServer, PostgresTestServer};
use rustix::process::Signal;
use serde_json::{Value, json};

use super::{TestPlatform, post};
use crate::{
    documents::{lock_sink_file, webhook_to_file},
    full_disk::{TmpfsMount, fill_log},
    process::{text, wait_for},
};

const WORKFLOW_ALERTS: [&str; 7] = [
    "workflow_failed.broken",
    "workflow_stalled.locked",
    "lag.locked",
    "lag.slow",
    "dead_letters.copy",
    "table_diverged.copy",
    "slot.copy",
];
const SPACE_ALERTS: [&str; 2] = ["disk", "quota"];
pub(super) const STORE_ALERTS: [&str; 2] = ["audit_log", "store_clock"];
pub(crate) const TARGET_ALERTS: [&str; 1] = ["target_loss"];
pub(crate) const QUEUE_ALERTS: [&str; 1] = ["queue_dropping"];
const CERTIFICATE_ALERTS: [&str; 1] = ["certificate"];
pub(crate) const NODE_LOSS_ALERTS: [&str; 3] =
    ["node_gone", "orphaned_backlog", "buffer_under_replicated"];
pub(crate) const UNFIT_NODE_ALERTS: [&str; 2] = ["clock_skew", "slow_disk"];
pub(crate) const CONFLICT_ALERTS: [&str; 2] = ["replica_conflict", "buffer_unavailable"];

/// Returns the default rules without their delays.
pub(crate) fn immediate_rules() -> Value {
    AlertRules::default()
        .rules
        .iter()
        .map(|rule| (rule.kind.name(), json!({"after": 0})))
        .collect()
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum AlertState {
    Firing,
    Resolved,
}

/// Waits until the alerts with these IDs or kinds are in a state.
pub(crate) fn wait_for_alerts(names: &[&str], state: AlertState, list: impl Fn() -> Value) {
    for name in names {
        wait_for(&format!("`{name}` to be {state:?}"), || {
            let alerts = list();
            let is_firing = alerts["data"]
                .as_array()
                .into_iter()
                .flatten()
                .filter(|alert| alert["id"] == *name || alert["kind"] == *name)
                .map(|alert| alert["solved_ms"].is_null())
                .max();
            (is_firing == Some(matches!(state, AlertState::Firing)))
                .then_some(())
                .ok_or(alerts)
        });
    }
}

pub(super) fn workflow(id: &str, source: (&str, Value), sink: (&str, Value)) -> Value {
    let mut bundle = webhook_to_file();
    bundle["workflow"]["id"] = id.into();
    for (index, list, (kind, config)) in [(0, "sources", source), (1, "sinks", sink)] {
        bundle["workflow"]["nodes"][index]["ref_id"] = id.into();
        bundle[list] = json!([{"id": id, "type": kind, "config": config}]);
    }
    bundle
}

pub(super) fn webhook(path: &str) -> (&'static str, Value) {
    ("webhook", json!({"path": path}))
}

pub(super) fn file(name: &str) -> (&'static str, Value) {
    ("file", json!({"filename": name}))
}

/// Starts a copy whose target refuses a row, and whose slot retains WAL for an open transaction.
fn start_troubled_copy(platform: &TestPlatform) -> PostgresTestServer {
    let postgres = PostgresTestServer::start_with(&[
        ("wal_level", "logical"),
        ("max_prepared_transactions", "1"),
    ]);
    postgres.psql(
        "CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders VALUES (1);
         CREATE TABLE copied (id int PRIMARY KEY CONSTRAINT small CHECK (id < 2))",
    );
    let source = json!({"connection_string": postgres.url(), "tables": ["public.orders"]});
    let sink = json!({"connection_string": postgres.url(), "table": "copied", "mapping": "auto"});
    platform.run(&workflow(
        "copy",
        ("postgres_cdc", source),
        ("postgres", sink),
    ));
    wait_for("the snapshot", || postgres.psql("TABLE copied") == "1");

    postgres.psql("INSERT INTO orders VALUES (2)");
    postgres.psql(
        "BEGIN; CREATE TABLE filler AS SELECT generate_series(1, 100000);
         PREPARE TRANSACTION 'open'",
    );
    postgres
}

#[test]
fn every_default_rule_has_a_test() {
    let tested: BTreeSet<_> = [
        &WORKFLOW_ALERTS[..],
        &SPACE_ALERTS,
        &STORE_ALERTS,
        &TARGET_ALERTS,
        &QUEUE_ALERTS,
        &CERTIFICATE_ALERTS,
        &NODE_LOSS_ALERTS,
        &UNFIT_NODE_ALERTS,
        &CONFLICT_ALERTS,
    ]
    .concat()
    .into_iter()
    .filter_map(|id| id.split('.').next())
    .collect();
    let rules = AlertRules::default().rules;
    assert_eq!(tested, rules.iter().map(|rule| rule.kind.name()).collect());
}

#[test]
#[ignore = "long: an alert resolves after a minute"]
fn workflow_rules_fire_and_resolve() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    let alerts = || platform.call("GET", "/api/alerts", &Value::Null).json();
    let mut rules = immediate_rules();
    rules["lag"]["limit"] = 3.into();
    rules["dead_letters"]["limit"] = 0.into();
    rules["slot"]["limit"] = 4_000_000.into();
    platform.set("alert_rules", &rules);

    // This service never fails, so that only the age of the messages can raise the alert.
    let is_slow = Arc::new(AtomicBool::new(true));
    let service = MockHttpServer::start_with({
        let is_slow = is_slow.clone();
        move |_| {
            std::thread::sleep(Duration::from_secs(is_slow.load(SeqCst).into()));
            MockHttpAction::status(200)
        }
    });
    let generator = ("generator", json!({"rate": 3}));
    platform.run(&workflow(
        "slow",
        generator,
        ("http", json!({"url": service.url("/")})),
    ));

    let lock = lock_sink_file(&directory.path().join("locked.ndjson"));
    platform.start_bundle(&workflow(
        "locked",
        webhook("locked"),
        file("locked.ndjson"),
    ));
    wait_for("the webhook", || {
        post(platform.node.address, "locked", b"{}") == 200
    });

    let secret = directory.path().join("webhook-secret");
    let mut source = webhook("broken");
    source.1["secret"] = format!("${{file:{}}}", secret.display()).into();
    platform.start_bundle(&workflow("broken", source, file("broken.ndjson")));

    let postgres = start_troubled_copy(&platform);
    wait_for_alerts(&WORKFLOW_ALERTS, AlertState::Firing, alerts);

    is_slow.store(false, SeqCst);
    drop(lock);
    fs::write(secret, "a made-up secret").unwrap();
    postgres.psql("ROLLBACK PREPARED 'open'");
    postgres.psql("ALTER TABLE copied DROP CONSTRAINT small; CHECKPOINT");
    let replay = platform.call(
        "POST",
        "/api/workflows/copy/dead-letters/replay",
        &json!({"all": true}),
    );
    assert!(replay.status < 300, "{}", text(&replay.body));
    // A slot moves on only at a checkpoint or a periodic record of the running transactions.
    wait_for("the slot to move on", || {
        postgres.psql("CHECKPOINT");
        postgres.psql("SELECT pg_current_wal_lsn() - restart_lsn < 1e6 FROM pg_replication_slots")
            == "t"
    });
    wait_for_alerts(&WORKFLOW_ALERTS, AlertState::Resolved, alerts);
}

#[test]
#[ignore = "long: an alert resolves after a minute"]
fn disk_and_quota_rules_fire_and_resolve() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    let _mount = TmpfsMount::new(&data, "512m").expect("mounting requires root");
    let platform = TestPlatform::start(directory.path(), &["--data-quota=64MiB"]);
    let alerts = || platform.call("GET", "/api/alerts", &Value::Null).json();
    platform.set("alert_rules", &immediate_rules());

    let lock = lock_sink_file(&directory.path().join("out.ndjson"));
    // By default, one workflow cannot fill the log.
    let mut bundle = webhook_to_file();
    bundle["workflow"]["buffer"] = json!({"type": "file", "bytes": 1 << 30});
    platform.start_bundle(&bundle);
    wait_for("the webhook", || {
        post(platform.node.address, "in", b"{}") == 200
    });
    fill_log(&platform.node, "first");
    let space = rustix::fs::statvfs(&data).unwrap();
    let free_bytes = usize::try_from(space.f_bavail * space.f_frsize).unwrap();
    fs::write(data.join("filler"), vec![0; free_bytes - (40 << 20)]).unwrap();
    wait_for_alerts(&SPACE_ALERTS, AlertState::Firing, alerts);

    fs::remove_file(data.join("filler")).unwrap();
    drop(lock);
    wait_for_alerts(&SPACE_ALERTS, AlertState::Resolved, alerts);
}

fn issue_certificate(directory: &Path, days: &str) {
    let issued = Command::new("openssl")
        .args([
            "req",
            "-x509",
            "-newkey",
            "rsa:2048",
            "-nodes",
            "-subj",
            "/CN=localhost",
        ])
        .args(["-keyout", "node.key", "-out", "node.pem", "-days", days])
        .current_dir(directory)
        .output()
        .unwrap();
    assert!(issued.status.success(), "{}", text(&issued.stderr));
}

#[test]
#[ignore = "long: an alert resolves after a minute"]
fn certificate_rule_fires_and_resolves() {
    let directory = tempfile::tempdir().unwrap();
    let TestPlatform { node, token } = TestPlatform::start(directory.path(), &[]);
    node.stop();

    issue_certificate(directory.path(), "5");
    let node = TestPlatform::start_node(
        directory.path(),
        &["--tls-cert=node.pem", "--tls-key=node.key"],
    );
    let alerts = || {
        let response = Command::new("curl")
            .args(["--insecure", "--noproxy", "*", "--oauth2-bearer", &token])
            .arg(format!("https://{}/api/alerts", node.address))
            .output()
            .unwrap();
        serde_json::from_slice(&response.stdout).unwrap()
    };
    wait_for_alerts(&CERTIFICATE_ALERTS, AlertState::Firing, alerts);

    issue_certificate(directory.path(), "90");
    node.signal(Signal::HUP);
    wait_for_alerts(&CERTIFICATE_ALERTS, AlertState::Resolved, alerts);
}
