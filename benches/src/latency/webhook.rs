//! Webhooks of 1 KiB, until an HTTP service has them.

use std::sync::Arc;

use bytes::Bytes;
use http::{Method, Request, Response, StatusCode};
use http_body_util::{BodyExt as _, Empty};
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use serde_json::json;
use tokio::{net::TcpListener, sync::Mutex, task::JoinSet};

use super::probe::{Arrivals, LatencyProbe};
use crate::{
    binary, cluster::api, deployment::Deployment, http_client::HttpConnection, report::BenchReport,
};

const WORKFLOW: &str = "latency";

const CONNECTIONS: usize = 60;

pub(super) fn run(probe: &mut LatencyProbe<'_>, report: &BenchReport) -> anyhow::Result<()> {
    let listener = probe.runtime.block_on(TcpListener::bind("127.0.0.1:0"))?;
    let port = listener.local_addr()?.port();
    let mut service = JoinSet::new();
    service.spawn_on(
        serve(listener, probe.arrivals.clone()),
        probe.runtime.handle(),
    );
    measure(probe, "direct", &[port])?;

    let sink = json!({"url": format!("http://127.0.0.1:{port}/"), "mode": "ndjson"});
    for (subject, nodes, buffer) in [("one-node", 1, "file"), ("three-nodes", 3, "cluster")] {
        let deployment = probe.runtime.block_on(async {
            let deployment =
                Deployment::start(report.fresh_dir()?, &binary::find()?, nodes).await?;
            api::create(
                &deployment,
                &api::bundle_with_sink(WORKFLOW, buffer, ("http", &sink)),
            )
            .await?;
            api::wait_for_owner(&deployment, WORKFLOW).await?;
            anyhow::Ok(deployment)
        })?;
        let ports: Vec<_> = deployment
            .nodes
            .iter()
            .map(|node| node.server.port)
            .collect();
        measure(probe, subject, &ports)?;
    }
    Ok(())
}

/// Sends to each port in turn.
fn measure(
    probe: &mut LatencyProbe<'_>,
    subject: &'static str,
    ports: &[u16],
) -> anyhow::Result<()> {
    let mut connections = Vec::new();
    for port in ports.iter().cycle().take(CONNECTIONS) {
        let connection = probe.runtime.block_on(HttpConnection::open(*port, ""))?;
        connections.push(Arc::new(Mutex::new(connection)));
    }

    probe.measure(subject, |number, stamp| {
        let connection = connections[number % CONNECTIONS].clone();
        let body = format!(r#"{{"sent":{stamp},"fill":"{}"}}"#, "x".repeat(1000));
        async move {
            let response = connection
                .lock()
                .await
                .send(
                    Method::POST,
                    &api::webhook_path(WORKFLOW),
                    None,
                    body.into(),
                )
                .await?;
            response.expect(StatusCode::OK).map(drop)
        }
    })
}

async fn serve(listener: TcpListener, arrivals: Arrivals) {
    let mut connections = JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        let arrivals = arrivals.clone();
        let service = service_fn(move |request: Request<Incoming>| {
            let arrivals = arrivals.clone();
            async move {
                let body = request.into_body().collect().await?.to_bytes();
                arrivals.record(&String::from_utf8_lossy(&body));
                Ok::<_, hyper::Error>(Response::new(Empty::<Bytes>::new()))
            }
        });
        connections.spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
    }
}
