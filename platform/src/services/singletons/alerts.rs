//! Evaluates the alert rules, and creates notifications for the changes.

use std::{collections::BTreeMap, time::Duration};

use hermod_alerts::{
    ALERT_KEY_PREFIX, Alert, AlertEvaluator, AlertNotification, AlertUpdate, NOTICE_KEY_PREFIX,
    NOTIFICATION_SETTING, NotificationChannel, NotificationSettings,
};
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, ReadConsistency, StoreObject, StoreTransaction,
    registry,
};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::{SingletonLease, snapshot};
use crate::{context::PlatformContext, documents::alert_rules};

/// Interval between evaluations.
const EVALUATION_INTERVAL: Duration = Duration::from_secs(5);

/// Maximum number of alerts per transaction.
const ALERTS_PER_TRANSACTION: usize = 100;

/// Evaluates alerts until the future is dropped.
pub(super) async fn run(singleton: &SingletonLease) {
    let mut evaluator = AlertEvaluator::default();
    loop {
        match evaluate(singleton, &mut evaluator).await {
            // On a conflict, the concurrent silencing of an alert wins.
            Ok(()) | Err(registry::RegistryError::Conflict { .. }) => {}
            Err(error) => tracing::debug!(%error, "cannot evaluate alerts"),
        }
        sleep(EVALUATION_INTERVAL).await;
    }
}

async fn evaluate(
    singleton: &SingletonLease,
    evaluator: &mut AlertEvaluator,
) -> Result<(), registry::RegistryError> {
    let context = &singleton.context;
    let rules = alert_rules::load(context.registry()).await?;
    let objects = context.registry().list_by_prefix(
        ObjectKind::Setting,
        ALERT_KEY_PREFIX,
        ReadConsistency::Latest,
    );
    let (mut alerts, mut versions) = (BTreeMap::new(), BTreeMap::new());
    for object in objects.await? {
        if let Ok(alert) = serde_json::from_slice::<Alert>(&object.document) {
            versions.insert(alert.id.clone(), object);
            alerts.insert(alert.id.clone(), alert);
        }
    }
    let (snapshot, tables, causes) = snapshot::take(context).await?;
    evaluator.set_causes(causes);
    let buffers = snapshot::buffers(context).await;
    evaluator.set_store(snapshot::store(context, &buffers));
    let update = evaluator.update_with_tables(&alerts, &snapshot, &buffers, &tables, &rules);
    for line in &update.told {
        tracing::warn!(name: "alert", alert = line.alert, what = ?line.what, "alert: {}", line.text);
    }
    let notification = AlertNotification::new(
        snapshot.now_ms,
        update.told.clone(),
        &channels(context).await?,
    );
    save(singleton, &update, notification, &versions).await
}

/// Loads the notification settings, with secrets decrypted.
pub(super) async fn notification_settings(
    context: &PlatformContext,
) -> Result<NotificationSettings, registry::RegistryError> {
    let setting = context
        .registry()
        .find(ObjectKind::Setting, NOTIFICATION_SETTING)
        .await?;
    let value = setting.and_then(|setting| setting.setting().cloned());
    let key = ObjectKey::new(ObjectKind::Setting, NOTIFICATION_SETTING);
    let decrypted = context.decrypt_document(&key, value.unwrap_or(Value::Null));
    Ok(NotificationSettings::new(decrypted.unwrap_or_else(
        |reason| {
            tracing::error!(reason, "cannot decrypt the notification settings");
            Value::Null
        },
    )))
}

async fn channels(
    context: &PlatformContext,
) -> Result<Vec<NotificationChannel>, registry::RegistryError> {
    Ok(notification_settings(context).await?.channels())
}

/// Saves the changed alerts. The notification goes in the first transaction: a duplicate is better
/// than a lost one.
async fn save(
    singleton: &SingletonLease,
    update: &AlertUpdate,
    notification: Option<AlertNotification>,
    versions: &BTreeMap<String, StoreObject>,
) -> Result<(), registry::RegistryError> {
    let key = |id: &str| ObjectKey::new(ObjectKind::Setting, format!("{ALERT_KEY_PREFIX}{id}"));
    let precondition = |id: &str| {
        let existing = versions.get(id);
        existing.map_or(ObjectPrecondition::Absent, |object| {
            ObjectPrecondition::Version(object.version)
        })
    };
    let (lease, epoch) = singleton.lease();
    let new_transaction = || StoreTransaction::new().guard(lease, epoch);
    let mut transactions = vec![new_transaction()];
    let mut add = |change: &dyn Fn(StoreTransaction) -> StoreTransaction| {
        let last = transactions.pop().unwrap_or_else(new_transaction);
        let is_full = last.changes.len() >= ALERTS_PER_TRANSACTION;
        let next = if is_full {
            transactions.push(last);
            new_transaction()
        } else {
            last
        };
        transactions.push(change(next));
    };
    if let Some(notification) = notification {
        let notice_key = ObjectKey::new(
            ObjectKind::Setting,
            format!("{NOTICE_KEY_PREFIX}{}", notification.id),
        );
        let document = json!(notification).to_string();
        add(&|batch| {
            batch.put(
                notice_key.clone(),
                ObjectPrecondition::Any,
                document.clone(),
            )
        });
    }
    for alert in &update.kept {
        let document = json!(alert).to_string();
        add(&|batch| batch.put(key(&alert.id), precondition(&alert.id), document.clone()));
    }
    for id in &update.forgotten {
        add(&|batch| batch.delete(key(id), precondition(id)));
    }
    for transaction in transactions {
        if !transaction.changes.is_empty() {
            singleton.context.registry().commit(transaction).await?;
        }
    }
    Ok(())
}
