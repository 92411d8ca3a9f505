//! Routes for probes and metrics, and the fallback for unknown paths.

use std::{
    sync::Arc,
    time::{Duration, Instant, SystemTime},
};

use axum::{Router, body::Body, extract::State, http::Request, routing::get};
use hermod_storage::registry::WORKER_TTL_MS;
use hyper::{Response, StatusCode, Uri};
use prometheus::{HistogramOpts, HistogramVec, IntGaugeVec, Opts};
use serde_json::{Map, Value, json};

use crate::{
    ErrorCode, LogState, Node, clock,
    http::problem::{HttpProblem, build_response},
    node::readiness::is_ready_with,
};

/// How long a worker counts as live after its last heartbeat, in seconds.
const WORKER_TTL_S: u64 = WORKER_TTL_MS / 1000;

/// Histogram buckets for probe latency, in seconds.
const LATENCY_BUCKETS: [f64; 6] = [0.0001, 0.001, 0.01, 0.1, 1.0, 10.0];

/// Paths that are served whether or not the API is enabled.
pub(crate) const PROBE_PATHS: [&str; 3] = ["/livez", "/readyz", "/metrics"];

/// Metrics for the probes, registered alongside the engine's.
#[derive(Clone)]
struct ProbeMetrics {
    status: IntGaugeVec,
    latency: HistogramVec,
}

struct ProbeRouterState<N> {
    node: Arc<N>,
    metrics: ProbeMetrics,
}

impl<N> Clone for ProbeRouterState<N> {
    fn clone(&self) -> Self {
        Self {
            node: self.node.clone(),
            metrics: self.metrics.clone(),
        }
    }
}

/// Builds the router and registers its metrics with the node's registry.
///
/// # Errors
/// Fails if the registry already has a metric with the same name.
pub(crate) fn router<N: Node>(node: Arc<N>) -> prometheus::Result<Router> {
    let probe_metrics = ProbeMetrics::register(node.registry())?;
    Ok(Router::new()
        .route(PROBE_PATHS[0], get(livez))
        .route(PROBE_PATHS[1], get(readyz::<N>))
        .route(PROBE_PATHS[2], get(metrics::<N>))
        .method_not_allowed_fallback(wrong_method)
        .fallback(not_found)
        .with_state(ProbeRouterState {
            node,
            metrics: probe_metrics,
        }))
}

impl ProbeMetrics {
    fn register(registry: &prometheus::Registry) -> prometheus::Result<Self> {
        let status = IntGaugeVec::new(
            Opts::new(
                "hermod_readiness_status",
                "Whether a component is healthy (1) or not (0)",
            ),
            &["component"],
        )?;
        let latency = HistogramVec::new(
            HistogramOpts::new(
                "hermod_readiness_latency_seconds",
                "Duration of a readiness check",
            )
            .buckets(LATENCY_BUCKETS.to_vec()),
            &["component"],
        )?;
        registry.register(Box::new(status.clone()))?;
        registry.register(Box::new(latency.clone()))?;
        Ok(Self { status, latency })
    }

    /// Records a check's metrics and returns its entry for the response.
    fn entry(&self, component: &str, ok: bool, elapsed: Duration, fields: Value) -> Value {
        self.status
            .with_label_values(&[component])
            .set(i64::from(ok));
        self.latency
            .with_label_values(&[component])
            .observe(elapsed.as_secs_f64());
        let mut entry = Map::new();
        entry.insert("ok".to_owned(), ok.into());
        if let Value::Object(fields) = fields {
            entry.extend(fields);
        }
        entry.insert(
            "duration_ms".to_owned(),
            (elapsed.as_millis() as u64).into(),
        );
        entry.into()
    }
}

async fn livez() -> Response<Body> {
    build_response(StatusCode::OK, "application/json", r#"{"status":"ok"}"#)
}

/// With `?drain=404`, a node that is about to stop responds with 404. HAProxy then sends it no new
/// requests but, unlike after a failed check, lets those in flight finish.
async fn readyz<N: Node>(State(state): State<ProbeRouterState<N>>, uri: Uri) -> Response<Body> {
    if uri.query() == Some("drain=404") && state.node.is_leaving() {
        let body = r#"{"status":"draining"}"#;
        return build_response(StatusCode::NOT_FOUND, "application/json", body);
    }
    check_readiness(&state).await
}

async fn check_readiness<N: Node>(state: &ProbeRouterState<N>) -> Response<Body> {
    let started = Instant::now();
    let (log_ok, mut db_fields) = match state.node.log_state() {
        LogState::Open => (true, json!({"state": "open"})),
        // I8: a full log is not a failure; clients get 503 with `Retry-After`.
        LogState::Full => (true, json!({"state": "full"})),
        LogState::Failed { reason } => (false, json!({"state": "failed", "error": reason})),
    };
    let store = state.node.store_state();
    let store_ok = store.as_ref().is_none_or(|store| store.writable);
    if let Some(store) = store {
        db_fields["store"] = json!({
            "writable": store.writable, "role": store.role, "reason": store.reason,
        });
    }
    let db_ok = log_ok && store_ok;
    let db = state
        .metrics
        .entry("db", db_ok, started.elapsed(), db_fields);

    let started = Instant::now();
    let engines = state.node.engines();
    let is_starting = state.node.is_starting();
    let is_stopping = state.node.is_stopping() || state.node.is_delaying_shutdown();
    let fields = json!({
        "engines_running": engines.running,
        "engines_probing": engines.probing,
        "engines_failed": engines.failed,
        "draining": is_stopping,
    });
    let registry_ok = engines.failed == 0 && !is_starting && !is_stopping;
    let registry = state
        .metrics
        .entry("registry", registry_ok, started.elapsed(), fields);

    let started = Instant::now();
    let worker_counts = state.node.workers().await;
    let fields = json!({"recent": worker_counts.recent, "stale": worker_counts.stale, "ttl_seconds": WORKER_TTL_S});
    let workers = state.metrics.entry(
        "workers",
        worker_counts.recent > 0,
        started.elapsed(),
        fields,
    );

    let mut checks = json!({"db": db, "registry": registry, "workers": workers});
    let started = Instant::now();
    let leases = state.node.check_leases().await;
    if let Some(leases) = leases {
        let fields = json!({"owned": leases.owned, "required": leases.required});
        checks["leases"] = state
            .metrics
            .entry("leases", leases.renewed, started.elapsed(), fields);
    }
    let ok = is_ready_with(&*state.node, leases);
    let body = json!({
        "version": "v1",
        "status": if ok { "ok" } else { "error" },
        "time": clock::rfc3339(SystemTime::now()),
        "checks": checks,
    });
    let status = if ok {
        StatusCode::OK
    } else {
        StatusCode::SERVICE_UNAVAILABLE
    };
    build_response(status, "application/json", body.to_string())
}

async fn metrics<N: Node>(State(state): State<ProbeRouterState<N>>, uri: Uri) -> Response<Body> {
    let mut parameters = uri.query().unwrap_or_default().split('&');
    // `workers=false` avoids duplicate series for setups that scrape each worker directly.
    let text = if parameters.any(|parameter| parameter == "workers=false") {
        state.node.metrics()
    } else {
        state.node.metrics_with_workers().await
    };
    build_response(
        StatusCode::OK,
        "text/plain; version=0.0.4; charset=utf-8",
        text,
    )
}

async fn wrong_method(request: Request<Body>) -> Response<Body> {
    let detail = format!("this resource does not support `{}`", request.method());
    let status = StatusCode::METHOD_NOT_ALLOWED;
    HttpProblem::new(ErrorCode::MethodNotAllowed, status, detail).into_response()
}

async fn not_found() -> Response<Body> {
    let detail = "no endpoint exists at this path";
    HttpProblem::new(ErrorCode::NotFound, StatusCode::NOT_FOUND, detail).into_response()
}
