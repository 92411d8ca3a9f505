//! Information that an API server exposes about its remote workers.

use std::fs;

use serde_json::Value;

use super::post_until_accepted;
use crate::{
    documents::webhook_to_file,
    http::get,
    platform::TestPlatform,
    process::{NodeProcess, text, wait_for},
};

#[test]
fn api_server_exposes_remote_worker_metrics_port_and_leases() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &["--mode=api"]);
    let api = platform.node.address;
    let leases = || get(api, "/readyz").json()["checks"]["leases"].clone();
    assert_eq!(leases()["ok"], true);

    let worker_dir = directory.path().join("w1");
    fs::create_dir(&worker_dir).unwrap();
    let url = format!("--platform-url=http://{api}");
    let arguments = [
        "--mode=worker",
        &url,
        "--worker-guid=w1",
        "--worker-port=0",
        "--lease-ttl=8s",
        "--grpc-port=off",
    ];
    let mut worker = NodeProcess::start(&worker_dir, &arguments);
    wait_for("the worker's port is recorded", || {
        let entry = platform.call("GET", "/api/workers/w1", &Value::Null).json();
        (entry["details"]["port"] == worker.address.port()).then_some(())
    });
    platform.start_bundle(&webhook_to_file());
    post_until_accepted(api, "in", "{}");
    assert_eq!(
        (&leases()["ok"], &leases()["owned"]),
        (&true.into(), &1.into())
    );

    let scrape = |path| text(&get(api, path).body);
    let writes =
        r#"hermod_engine_sink_writes_total{sink_id="file",workflow_id="orders",worker="w1"} 1"#;
    let metrics = wait_for("the worker's metrics", || {
        Some(scrape("/metrics")).filter(|metrics| metrics.contains(writes))
    });
    assert_eq!(metrics.matches("# TYPE hermod_log_full ").count(), 1);
    assert!(!scrape("/metrics?workers=false").contains(r#"worker="w1""#));

    worker.kill();
    let metrics = scrape("/metrics");
    assert!(
        metrics.contains(r#"hermod_worker_metrics_up{worker="w1"} 0"#),
        "{metrics}"
    );
    assert!(!metrics.contains(writes));
    wait_for("an active workflow has no owner", || {
        (leases()["ok"] == false).then_some(())
    });
    assert_eq!(
        get(api, "/readyz").status,
        200,
        "the check does not gate readiness"
    );
}
