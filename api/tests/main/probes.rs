use hermod_api::{EngineCounts, LeaseState, LogState};

use crate::{
    node::{mock_node, run},
    raw_http::request,
};

#[tokio::test]
async fn livez_is_always_200() {
    let mut node = mock_node([]);
    *node.log.get_mut().unwrap() = LogState::Failed {
        reason: "poisoned".to_owned(),
    };
    let server = run(node).await;
    assert_eq!(
        request(server.address, "GET", "/livez", "").await.status,
        200
    );
}

#[tokio::test]
async fn readyz_matches_schema_v1() {
    let mut node = mock_node([]);
    node.engines = EngineCounts {
        probing: 0,
        running: 2,
        failed: 1,
    };
    let server = run(node).await;
    let response = request(server.address, "GET", "/readyz", "").await;
    assert_eq!(response.status, 200);
    let json = response.json();
    assert_eq!(
        (&json["version"], &json["status"]),
        (&"v1".into(), &"ok".into())
    );
    assert!(json["time"].as_str().unwrap().ends_with('Z'));
    let checks = &json["checks"];
    assert_eq!(checks["db"]["ok"], true);
    // A failed workflow is reported but does not affect readiness.
    assert_eq!(
        (
            &checks["registry"]["ok"],
            &checks["registry"]["engines_running"]
        ),
        (&false.into(), &2.into())
    );
    assert_eq!(checks["workers"]["recent"], 1);
    for component in ["db", "registry", "workers"] {
        assert!(checks[component]["duration_ms"].is_u64(), "{component}");
    }
}

#[tokio::test]
async fn i8_full_log_is_ready_and_failed_log_is_not() {
    let mut full = mock_node([]);
    *full.log.get_mut().unwrap() = LogState::Full;
    let response = request(run(full).await.address, "GET", "/readyz", "").await;
    assert_eq!(
        (response.status, &response.json()["checks"]["db"]["state"]),
        (200, &"full".into())
    );

    let mut failed = mock_node([]);
    *failed.log.get_mut().unwrap() = LogState::Failed {
        reason: "poisoned".to_owned(),
    };
    let response = request(run(failed).await.address, "GET", "/readyz", "").await;
    assert_eq!(
        (response.status, &response.json()["status"]),
        (503, &"error".into())
    );
}

#[tokio::test]
async fn node_is_not_ready_when_stopping_or_after_losing_required_lease() {
    let status = async |lost_lease: Option<bool>, is_stopping| {
        let mut node = mock_node([]);
        node.leases = lost_lease.map(|required| LeaseState {
            owned: 0,
            renewed: false,
            required,
        });
        node.is_stopping = is_stopping;
        let response = request(run(node).await.address, "GET", "/readyz", "").await;
        (response.status, response.json()["status"].to_string())
    };
    let (ok, error) = ((200, "\"ok\"".to_owned()), (503, "\"error\"".to_owned()));
    assert_eq!(status(None, false).await, ok);
    assert_eq!(status(None, true).await, error);
    assert_eq!(status(Some(false), false).await, ok);
    assert_eq!(status(Some(true), false).await, error);
}

#[tokio::test]
async fn metrics_include_readiness_checks() {
    let server = run(mock_node([])).await;
    request(server.address, "GET", "/readyz", "").await;
    let response = request(server.address, "GET", "/metrics", "").await;
    assert_eq!(response.status, 200);
    let text = String::from_utf8(response.body).unwrap();
    assert!(
        text.contains("hermod_readiness_status{component=\"db\"} 1"),
        "{text}"
    );
    assert!(text.contains("hermod_readiness_latency_seconds_count{component=\"registry\"} 1"));
}

#[tokio::test]
async fn unknown_paths_and_methods_return_problem_details() {
    let server = run(mock_node([])).await;
    let response = request(server.address, "GET", "/nothing", "").await;
    assert_eq!(
        (response.status, response.code().as_str()),
        (404, "HMD-0100")
    );
    let response = request(server.address, "POST", "/livez", "").await;
    assert_eq!(
        (response.status, response.code().as_str()),
        (405, "HMD-0101")
    );
    assert!(response.header("allow").unwrap().contains("GET"));
}
