//! The services of gRPC's health check.

use std::{convert::Infallible, sync::Arc, time::Duration};

use tonic_health::{ServingStatus, server::HealthReporter};

use super::SERVICE_NAME;
use crate::{LogState, Node, ingress::state::IngressState, node::readiness::is_ready};

/// The services that say whether the process works. The empty name stands for the whole server.
const LIVENESS: [&str; 2] = ["", SERVICE_NAME];

/// The service that agrees with `/readyz`, for load balancers.
const READINESS: [&str; 1] = ["readiness"];

/// Interval between updates. It adds to the time that a balancer takes to notice a change.
const INTERVAL: Duration = Duration::from_millis(250);

/// Keeps the status of all services current, until the future is dropped.
pub(super) async fn report<N: Node>(
    state: Arc<IngressState<N>>,
    reporter: HealthReporter,
) -> Infallible {
    let node = &*state.node;
    let mut was_live = None;
    let mut was_ready = None;
    loop {
        // I8: a full log is not a failure; clients get `RESOURCE_EXHAUSTED`.
        let is_live = !node.is_stopping() && !matches!(node.log_state(), LogState::Failed { .. });
        update(&reporter, &LIVENESS, &mut was_live, is_live).await;
        update(&reporter, &READINESS, &mut was_ready, is_ready(node).await).await;
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Ends the streams of watchers, which signals the shutdown to them.
pub(super) async fn end_watches(reporter: &mut HealthReporter) {
    for service in LIVENESS.into_iter().chain(READINESS) {
        reporter.clear_service_status(service).await;
    }
}

/// Sets the status of some services. Watchers hear of every call, so it is set only if it changed.
async fn update(
    reporter: &HealthReporter,
    services: &[&str],
    previous: &mut Option<bool>,
    is_serving: bool,
) {
    if previous.replace(is_serving) == Some(is_serving) {
        return;
    }

    let status = if is_serving {
        ServingStatus::Serving
    } else {
        ServingStatus::NotServing
    };
    for service in services {
        reporter.set_service_status(service, status).await;
    }
}
