//! Sends notifications and retries failed deliveries. Each channel has its own loop, so a slow one
//! does not delay the others (I13).

use std::time::Duration;

use futures_util::future::join_all;
use hermod_alerts::{
    AlertNotification, NOTICE_KEY_PREFIX, NotificationChannel, NotificationSender,
};
use hermod_storage::{ObjectKey, ObjectPrecondition, ReadConsistency, StoreTransaction, registry};
use serde_json::json;
use tokio::{sync::Mutex, time::sleep};

use super::{SingletonLease, alerts::notification_settings};

/// Interval between checks for notifications that are due.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Maximum number of notifications retained (I9).
const RETAINED_MAX: usize = 200;

struct NotificationDispatcher<'a> {
    singleton: &'a SingletonLease,
    sender: NotificationSender,
    /// Held while a stored notification is updated, because all channels record their outcome in
    /// the same document.
    write_lock: Mutex<()>,
}

/// Sends notifications until the future is dropped.
pub(super) async fn send(singleton: &SingletonLease) {
    let sender = match NotificationSender::new() {
        Ok(sender) => sender,
        Err(error) => {
            tracing::error!(error, "cannot initialize the notification sender");
            return std::future::pending().await;
        }
    };
    let dispatcher = NotificationDispatcher {
        singleton,
        sender,
        write_lock: Mutex::new(()),
    };
    let channels =
        join_all(NotificationChannel::ALL.map(|channel| dispatcher.run_channel(channel)));
    tokio::join!(channels, dispatcher.run_retention());
}

impl NotificationDispatcher<'_> {
    async fn run_channel(&self, channel: NotificationChannel) {
        loop {
            if let Err(error) = self.send_due(channel).await {
                tracing::debug!(?channel, %error, "cannot read or update notifications");
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn run_retention(&self) {
        loop {
            if let Err(error) = self.delete_oldest().await {
                tracing::debug!(%error, "cannot delete old notifications");
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn send_due(&self, channel: NotificationChannel) -> Result<(), registry::RegistryError> {
        let context = &self.singleton.context;
        let objects = context.local_settings(NOTICE_KEY_PREFIX);
        for object in objects.await? {
            let Ok(notification) = serde_json::from_slice::<AlertNotification>(&object.document)
            else {
                continue;
            };
            if !notification
                .due(context.store().now_ms())
                .contains(&channel)
            {
                continue;
            }
            let settings = notification_settings(context).await?;
            let sent = self.sender.send(channel, &notification, &settings).await;
            if let Err(error) = &sent {
                tracing::warn!(?channel, error, "cannot deliver notification; retrying");
            }
            self.record_attempt(object.key, channel, sent).await?;
        }
        Ok(())
    }

    /// Records the outcome in the currently stored notification, which other channels may have
    /// updated meanwhile.
    async fn record_attempt(
        &self,
        key: ObjectKey,
        channel: NotificationChannel,
        outcome: Result<(), String>,
    ) -> Result<(), registry::RegistryError> {
        let _writing = self.write_lock.lock().await;
        let store = self.singleton.context.store();
        let Some(object) = store.get(&key, ReadConsistency::Local).await? else {
            return Ok(());
        };
        let Ok(mut notification) = serde_json::from_slice::<AlertNotification>(&object.document)
        else {
            return Ok(());
        };
        notification.record_attempt(channel, store.now_ms(), outcome);
        let (precondition, document) = (
            ObjectPrecondition::Version(object.version),
            json!(notification).to_string(),
        );
        self.commit(StoreTransaction::new().put(key, precondition, document))
            .await
    }

    async fn delete_oldest(&self) -> Result<(), registry::RegistryError> {
        let context = &self.singleton.context;
        let objects = context.local_settings(NOTICE_KEY_PREFIX).await?;
        let surplus = objects.len().saturating_sub(RETAINED_MAX);
        for object in objects.into_iter().take(surplus) {
            self.commit(StoreTransaction::new().delete(object.key, ObjectPrecondition::Any))
                .await?;
        }
        Ok(())
    }

    async fn commit(&self, transaction: StoreTransaction) -> Result<(), registry::RegistryError> {
        let (lease, epoch) = self.singleton.lease();
        let registry = self.singleton.context.registry();
        registry.commit(transaction.guard(lease, epoch)).await?;
        Ok(())
    }
}
