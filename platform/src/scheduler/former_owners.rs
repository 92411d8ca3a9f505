//! What an owner and the former ones tell each other while it waits for their backlogs (I13, I14).
//!
//! A former owner soon has only failing keys left. It learns that the service accepts others, without which
//! it cannot give them up. The owner learns what fails, for its status.

use std::{collections::BTreeMap, time::Duration};

use futures_util::future::join_all;
use hermod_api::platform::extended::ExtendedSinkState;
use tokio::time::{Instant, sleep};

use super::{
    handover::{self, HandoverRecord, first_epoch},
    status,
};
use crate::{
    base::node_id::parse_hex,
    cluster::{
        peers,
        rpc::{NodeFormerOwnerRequest, NodeRuntimeRequest, call_peer},
    },
    context::PlatformContext,
};

const INTERVAL: Duration = Duration::from_secs(1);

/// Allows for the time that a call takes. A success from just before an outage must not seem to follow it.
const TRANSIT_TIME: Duration = Duration::from_secs(1);

/// Runs until it is canceled. `show` gets the sinks of the oldest backlog before `stream`.
pub(super) async fn keep_in_touch(
    context: &PlatformContext,
    workflow: &str,
    stream: &str,
    show: impl Fn(Vec<ExtendedSinkState>),
) {
    // Each success is told once, because a repeat would seem to be another.
    let mut told: BTreeMap<String, BTreeMap<String, Instant>> = BTreeMap::new();
    loop {
        sleep(INTERVAL).await;
        let Ok(mut records) = handover::older_backlogs(context, workflow, stream).await else {
            continue;
        };
        records.sort_by_key(|record| first_epoch(&record.stream));

        let running = context.engine.workflow(workflow);
        let successes = running.map_or_default(|running| running.last_successes());
        let calls = records.iter().map(|record| {
            let known = told.get(&record.stream);
            let news = (successes.iter())
                .filter(|(sink, sent)| known.and_then(|known| known.get(*sink)) != Some(sent));
            call(context, record, news.collect())
        });
        let answers = join_all(calls).await;

        for (record, answer) in records.into_iter().zip(&answers) {
            if answer.is_some() {
                told.insert(record.stream, successes.clone());
            }
        }
        show(answers.into_iter().next().flatten().unwrap_or_default());
    }
}

/// Returns `None` if the backlog is not being drained, or its node does not answer.
async fn call(
    context: &PlatformContext,
    record: &HandoverRecord,
    successes: Vec<(&String, &Instant)>,
) -> Option<Vec<ExtendedSinkState>> {
    let request = || NodeFormerOwnerRequest {
        stream: record.stream.clone(),
        successes: (successes.iter())
            .map(|(sink, sent)| ((*sink).clone(), sent.elapsed().as_millis() as u64))
            .collect(),
    };
    if record.node == context.node_hex() {
        return sinks(context, &request());
    }

    let peer = peers::find(context, parse_hex(&record.node)?).await?;
    let response = call_peer(context, &peer, NodeRuntimeRequest::FormerOwner(request())).await;
    response.unwrap_or_else(|error| {
        tracing::debug!(workflow = record.workflow, %error, "cannot reach a former owner");
        None
    })
}

/// Answers an owner's call.
pub(crate) fn sinks(
    context: &PlatformContext,
    request: &NodeFormerOwnerRequest,
) -> Option<Vec<ExtendedSinkState>> {
    let mut backlogs = context.engine.backlogs().into_iter();
    let backlog = backlogs.find(|it| it.is_orphaned() && it.stream == request.stream)?;
    let drain = context.engine.workflow(&backlog.scope)?;

    for (sink, age_ms) in &request.successes {
        let age = Duration::from_millis(*age_ms).saturating_add(TRANSIT_TIME);
        if let Some(sent) = Instant::now().checked_sub(age) {
            drain.record_later_owners_success(sink, sent);
        }
    }
    Some(status::from_engine(&drain, &context.name, context.store().now_ms()).sinks)
}
