//! Polls the database for changes made by other nodes.

use std::{sync::Arc, time::Duration};

use super::{
    MongodbStoreState, read,
    session::{MongodbSession, MongodbStoreError, within},
};
use crate::{StoreError, StoreErrorKind, database::StopOnPanicGuard};

const POLL_INTERVAL: Duration = Duration::from_millis(200);
const POLL_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) async fn run(state: Arc<MongodbStoreState>) {
    let _panic_guard = StopOnPanicGuard(state.shared.clone());
    let mut is_failing = false;
    loop {
        let poll = async {
            tokio::time::sleep(POLL_INTERVAL).await;
            within(POLL_TIMEOUT, poll_once(&state)).await
        };
        match state
            .shared
            .closing
            .run_until_cancelled(poll)
            .await
            .map(|result| result.map_err(StoreError::from))
        {
            None => return,
            Some(Ok(())) => is_failing = false,
            Some(Err(error)) if error.kind() == StoreErrorKind::Stopped => {
                return state.shared.stop(&error);
            }
            Some(Err(error)) => {
                if !std::mem::replace(&mut is_failing, true) {
                    tracing::warn!(%error, "cannot poll the metadata database for changes");
                }
            }
        }
    }
}

async fn poll_once(state: &MongodbStoreState) -> Result<(), MongodbStoreError> {
    let mut session = MongodbSession::start(&state.database).await?;
    let since = state
        .cache
        .next_change()
        .min(state.shared.head().next_change);
    let meta = read::meta(&mut session).await?;
    state.shared.set_clock(meta.clock_ms);
    state.shared.record_response();
    if meta.head.next_change <= since {
        return Ok(());
    }
    session.begin().await?;
    let head = read::meta(&mut session).await?.head;
    let (changes, update) = read::changes(&mut session, since, head).await?;
    // A snapshot can be ahead of the majority until its transaction commits.
    session.commit().await?;
    if !state.cache.apply(update) {
        let (meta, objects) = read::all_objects(&mut session).await?;
        state.cache.reset(objects, meta.head.next_change);
    }
    state.shared.publish_changes(head, changes);
    Ok(())
}
