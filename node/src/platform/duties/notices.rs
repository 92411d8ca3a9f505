//! Sends notices and retries failed deliveries. Each channel has its own loop, so a slow one delays no other (I13).

use std::time::Duration;

use futures_util::future::join_all;
use hermod_alerts::{Channel, NOTICES, Notice, Sender};
use hermod_storage::{Expect, Key, Kind, Read, Transaction, registry};
use serde_json::json;
use tokio::{sync::Mutex, time::sleep};

use super::{Duty, alerts::notification};

/// Interval between checks for notices that are due.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Notices that are kept (I9).
const KEPT: usize = 200;

struct NoticeDispatcher<'a> {
    duty: &'a Duty,
    sender: Sender,
    /// Held while a stored notice is updated: all channels record their outcome in the same document.
    writing: Mutex<()>,
}

/// Sends until it is dropped.
pub(super) async fn send(duty: &Duty) {
    let sender = match Sender::new() {
        Ok(sender) => sender,
        Err(error) => {
            tracing::error!(error, "notices cannot be sent");
            return std::future::pending().await;
        }
    };
    let dispatcher = NoticeDispatcher {
        duty,
        sender,
        writing: Mutex::new(()),
    };
    let channels = join_all(Channel::ALL.map(|channel| dispatcher.run_channel(channel)));
    tokio::join!(channels, dispatcher.run_retention());
}

impl NoticeDispatcher<'_> {
    async fn run_channel(&self, channel: Channel) {
        loop {
            if let Err(error) = self.send_due(channel).await {
                tracing::debug!(?channel, %error, "cannot read or update notices");
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn run_retention(&self) {
        loop {
            if let Err(error) = self.delete_oldest().await {
                tracing::debug!(%error, "cannot delete old notices");
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn send_due(&self, channel: Channel) -> Result<(), registry::Error> {
        let core = &self.duty.core;
        let objects = core.registry().below(Kind::Setting, NOTICES, Read::Local);
        for object in objects.await? {
            let Ok(notice) = serde_json::from_slice::<Notice>(&object.document) else {
                continue;
            };
            if !notice.due(core.store().now_ms()).contains(&channel) {
                continue;
            }
            let settings = notification(core).await?;
            let sent = self.sender.send(channel, &notice, &settings).await;
            if let Err(error) = &sent {
                tracing::warn!(?channel, error, "a notice was not taken; it is tried again");
            }
            self.record_attempt(object.key, channel, sent).await?;
        }
        Ok(())
    }

    /// Adds the outcome to the notice as it is stored now: other channels may have updated it meanwhile.
    async fn record_attempt(
        &self,
        key: Key,
        channel: Channel,
        outcome: Result<(), String>,
    ) -> Result<(), registry::Error> {
        let _writing = self.writing.lock().await;
        let store = self.duty.core.store();
        let Some(object) = store.get(&key, Read::Local).await? else {
            return Ok(());
        };
        let Ok(mut notice) = serde_json::from_slice::<Notice>(&object.document) else {
            return Ok(());
        };
        notice.tried(channel, store.now_ms(), outcome);
        let (expect, document) = (Expect::Version(object.version), json!(notice).to_string());
        self.commit(Transaction::new().put(key, expect, document))
            .await
    }

    async fn delete_oldest(&self) -> Result<(), registry::Error> {
        let registry = self.duty.core.registry();
        let objects = registry.below(Kind::Setting, NOTICES, Read::Local).await?;
        let surplus = objects.len().saturating_sub(KEPT);
        for object in objects.into_iter().take(surplus) {
            self.commit(Transaction::new().delete(object.key, Expect::Any))
                .await?;
        }
        Ok(())
    }

    async fn commit(&self, transaction: Transaction) -> Result<(), registry::Error> {
        let (lease, epoch) = self.duty.lease();
        let registry = self.duty.core.registry();
        registry.commit(transaction.guard(lease, epoch)).await?;
        Ok(())
    }
}
