//! What an owner and the former ones tell each other while it waits for their backlogs (I13, I14).
//!
//! A former owner soon has only failing keys left. It learns whether the service accepts others, without which
//! it cannot give them up. The owner learns what fails, for its status.

use std::{collections::BTreeMap, time::Duration};

use futures_util::future::join_all;
use hermod_api::platform::extended::ExtendedSinkState;
use hermod_engine::{
    Workflow,
    internal::{BacklogKeys, ServiceEvidence},
};
use serde::de::DeserializeOwned;
use tokio::time::{Instant, sleep};

use super::{
    handover::{self, HandoverRecord, first_epoch},
    status,
};
use crate::{
    base::node_id::parse_hex,
    cluster::{
        peers::{self, REQUEST_TIMEOUT},
        rpc::{NodeFormerOwnerRequest, NodeRuntimeRequest, OwnersEvidence, call_peer},
    },
    context::PlatformContext,
};

const INTERVAL: Duration = Duration::from_secs(1);

/// Runs until it is canceled. `show` gets the sinks of the oldest backlog before `stream`.
pub(super) async fn exchange_status(
    context: &PlatformContext,
    workflow: &str,
    stream: &str,
    show: impl Fn(Vec<ExtendedSinkState>),
) {
    let mut told: BTreeMap<String, ServiceEvidence> = BTreeMap::new();
    loop {
        sleep(INTERVAL).await;
        let Ok(mut records) = handover::older_backlogs(context, workflow, stream).await else {
            continue;
        };
        records.sort_by_key(|record| first_epoch(&record.stream));

        let running = context.engine.workflow(workflow);
        let latest = running.map_or_default(|running| running.service_evidence());
        let news = news(&latest, &told);
        told = latest;

        let answers = join_all(records.iter().map(|record| call(context, record, &news))).await;
        show(answers.into_iter().next().flatten().unwrap_or_default());
    }
}

/// Each success is told once, because a repeat would seem to be another.
fn news(
    latest: &BTreeMap<String, ServiceEvidence>,
    told: &BTreeMap<String, ServiceEvidence>,
) -> Vec<OwnersEvidence> {
    let news = latest.iter().map(|(sink, evidence)| {
        let known = told.get(sink).and_then(|told| told.last_success);
        let success = evidence.last_success.filter(|sent| Some(*sent) != known);
        OwnersEvidence {
            sink: sink.clone(),
            success_age_ms: success.map(|sent| sent.elapsed().as_millis() as u64),
            is_in_doubt: evidence.is_in_doubt,
        }
    });
    news.collect()
}

/// Returns `None` if the backlog is not being drained, or its node does not answer.
async fn call(
    context: &PlatformContext,
    record: &HandoverRecord,
    news: &[OwnersEvidence],
) -> Option<Vec<ExtendedSinkState>> {
    let request = NodeFormerOwnerRequest {
        stream: record.stream.clone(),
        sinks: news.to_vec(),
    };
    if record.node == context.node_hex() {
        return sinks(context, &request);
    }

    ask(context, record, NodeRuntimeRequest::FormerOwner(request)).await
}

/// Returns the keys that are left of a backlog, if its node answers and knows them.
pub(super) async fn ask_for_keys(
    context: &PlatformContext,
    record: &HandoverRecord,
) -> Option<BacklogKeys> {
    if record.node == context.node_hex() {
        return keys(context, &record.stream).await;
    }

    let stream = record.stream.clone();
    ask(context, record, NodeRuntimeRequest::BacklogKeys { stream }).await
}

async fn ask<T: DeserializeOwned>(
    context: &PlatformContext,
    record: &HandoverRecord,
    request: NodeRuntimeRequest,
) -> Option<T> {
    let peer = peers::find(context, parse_hex(&record.node)?).await?;
    call_peer(context, &peer, request)
        .await
        .unwrap_or_else(|error| {
            tracing::debug!(workflow = record.workflow, %error, "cannot reach a former owner");
            None
        })
}

fn drain_of(context: &PlatformContext, stream: &str) -> Option<Workflow> {
    let mut backlogs = context.engine.backlogs().into_iter();
    let backlog = backlogs.find(|it| it.is_orphaned() && it.stream == stream)?;
    context.engine.workflow(&backlog.scope)
}

/// Answers an owner that asks for the keys.
pub(crate) async fn keys(context: &PlatformContext, stream: &str) -> Option<BacklogKeys> {
    drain_of(context, stream)?.backlog_keys().await
}

/// Answers an owner's call.
pub(crate) fn sinks(
    context: &PlatformContext,
    request: &NodeFormerOwnerRequest,
) -> Option<Vec<ExtendedSinkState>> {
    let drain = drain_of(context, &request.stream)?;
    for news in &request.sinks {
        // A success from just before an outage must not seem to follow it, however long the call took.
        let age = (news.success_age_ms).map(|ms| Duration::from_millis(ms) + REQUEST_TIMEOUT);
        let evidence = ServiceEvidence {
            last_success: age.and_then(|age| Instant::now().checked_sub(age)),
            is_in_doubt: news.is_in_doubt,
        };
        drain.add_owners_evidence(&news.sink, evidence);
    }
    Some(status::from_engine(&drain, &context.name, context.store().now_ms()).sinks)
}
