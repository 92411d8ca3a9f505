//! Exports the audit log to a sink, such as a MongoDB collection that cannot be modified from
//! Hermod.

use std::time::Duration;

use hermod_api::{platform::ConnectorDirection, rfc3339_ms};
use hermod_sdk::{
    Batch, BatchToken, Message, RecordOutcome, Sink, SinkContext, SinkOwnership, SinkRecord,
    SinkWriteResult, Text,
};
use hermod_storage::{
    AuditEntry, AuditQuery, ObjectKey, ObjectKind, ObjectPrecondition, Revision, StoreTransaction,
    internal::connection_of,
    registry::{AUDIT_SINK, AuditExportCursor},
};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::SingletonLease;
use crate::documents::catalog::{self, ProbeTarget};

/// Interval between polls for new entries.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Initial and maximum backoff after a failure.
const BACKOFF: (Duration, Duration) = (Duration::from_secs(2), Duration::from_mins(1));

/// Maximum number of entries per batch.
const BATCH_LEN: u64 = 200;

/// Exports entries until the future is dropped.
pub(super) async fn run(singleton: &SingletonLease) {
    let mut backoff = BACKOFF.0;
    loop {
        match follow(singleton).await {
            Ok(()) => backoff = BACKOFF.0,
            Err(reason) => {
                tracing::warn!(reason, "cannot export the audit log; retrying");
                sleep(backoff).await;
                backoff = (backoff * 2).min(BACKOFF.1);
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns the ID of the configured export sink.
async fn configured_sink(singleton: &SingletonLease) -> Result<Option<String>, String> {
    let setting = singleton
        .context
        .registry()
        .find(ObjectKind::Setting, AUDIT_SINK)
        .await;
    let setting = setting.map_err(|error| error.to_string())?;
    let value = setting.and_then(|setting| setting.setting().cloned());
    Ok(value.and_then(|value| value.as_str().map(str::to_owned)))
}

/// Exports new entries until the setting or the sink changes.
async fn follow(singleton: &SingletonLease) -> Result<(), String> {
    let Some(id) = configured_sink(singleton).await? else {
        return Ok(());
    };
    let registry = singleton.context.registry();
    let entity = registry.find(ObjectKind::Sink, &id).await;
    let entity = entity.map_err(|error| error.to_string())?;
    let entity = entity
        .ok_or_else(|| format!("`{AUDIT_SINK}` refers to sink `{id}`, which does not exist"))?;
    let version = entity.version;
    let connection = connection_of(&entity.document);
    let connection_version = version_of(singleton, connection.as_ref()).await?;
    let mut sink = open(singleton, &id, Value::Object(entity.document)).await?;
    let cursor = registry.copied().await.map_err(|error| error.to_string())?;
    let cursor = cursor.filter(|cursor| cursor.sink == id);
    let mut next = cursor.map_or(0, |cursor| cursor.next);
    loop {
        let current = registry.find(ObjectKind::Sink, &id).await;
        let current = current.map_err(|error| error.to_string())?;
        let is_same = current.is_some_and(|current| current.version == version)
            && version_of(singleton, connection.as_ref()).await? == connection_version;
        if !is_same || configured_sink(singleton).await?.as_ref() != Some(&id) {
            return sink.close().await.map_err(|error| error.report());
        }
        let entries = read_entries(singleton, next).await?;
        let Some(last) = entries.last().map(|entry| entry.sequence) else {
            sleep(POLL_INTERVAL).await;
            continue;
        };
        write(singleton, &mut *sink, &entries).await?;
        next = last + 1;
        let sink = id.clone();
        let cursor = json!(AuditExportCursor { sink, next }).to_string();
        let (lease, epoch) = singleton.lease();
        let transaction = StoreTransaction::new().guard(lease, epoch).put(
            AuditExportCursor::key(),
            ObjectPrecondition::Any,
            cursor,
        );
        let committed = registry.commit(transaction).await;
        committed.map_err(|error| error.to_string())?;
    }
}

async fn version_of(
    singleton: &SingletonLease,
    key: Option<&ObjectKey>,
) -> Result<Option<Revision>, String> {
    let Some(key) = key else { return Ok(None) };
    let object = singleton
        .context
        .registry()
        .object(key)
        .await
        .map_err(|error| error.to_string())?;
    Ok(object.map(|object| object.version))
}

async fn open(
    singleton: &SingletonLease,
    id: &str,
    document: Value,
) -> Result<Box<dyn Sink>, String> {
    let context = &singleton.context;
    let document = context.decrypt_document(&ObjectKey::new(ObjectKind::Sink, id), document)?;
    let document = context.with_connection(document).await?;
    let members = context
        .member_documents(ConnectorDirection::Sink, &document)
        .await?;
    let ProbeTarget::Sink(factory) =
        catalog::configure(ConnectorDirection::Sink, &document, &members)?
    else {
        return Err(format!("`{id}` is not a sink"));
    };
    if factory.queue().is_some() {
        return Err(format!(
            "`{id}` is a queue, which only a workflow can write to"
        ));
    }

    let sink_context = SinkContext {
        workflow: Text::from_static("journal"),
        sink: id.into(),
        stream: stream(singleton),
        epoch: singleton.epoch,
        tenure: SinkOwnership::Owner,
    };
    let opened = factory.open_in(sink_context, context.engine.host()).await;
    opened.map_err(|error| error.report())
}

/// Returns the stream name that scopes the entries' sequence numbers, derived from the store ID.
fn stream(singleton: &SingletonLease) -> Text {
    format!("journal of {}", singleton.context.metadata.id()).into()
}

/// Returns a batch of entries from sequence number `next` onward, in order.
async fn read_entries(singleton: &SingletonLease, next: u64) -> Result<Vec<AuditEntry>, String> {
    let registry = singleton.context.registry();
    let read = async |before: u64, limit: usize| {
        let query = AuditQuery {
            before,
            limit,
            ..AuditQuery::default()
        };
        let read = registry.entries(&query).await;
        read.map_err(|error| error.to_string())
    };
    let newest = read(u64::MAX, 1).await?;
    let Some(newest) = newest.first().map(|entry| entry.sequence) else {
        return Ok(Vec::new());
    };
    let mut next = next;
    // Entries that expired before the export started leave a gap at the beginning.
    while next <= newest {
        let mut entries = read(next.saturating_add(BATCH_LEN), BATCH_LEN as usize).await?;
        entries.retain(|entry| entry.sequence >= next);
        entries.reverse();
        if !entries.is_empty() {
            return Ok(entries);
        }
        next += BATCH_LEN;
    }
    Ok(Vec::new())
}

/// Writes entries to the sink. Succeeds once each has been accepted or rejected.
async fn write(
    singleton: &SingletonLease,
    sink: &mut dyn Sink,
    entries: &[AuditEntry],
) -> Result<(), String> {
    let (Some(first), Some(last)) = (entries.first(), entries.last()) else {
        return Ok(());
    };
    let batch = Batch {
        records: entries.iter().map(to_record).collect(),
        token: BatchToken {
            stream: stream(singleton),
            epoch: singleton.epoch,
            first: first.sequence,
            last: last.sequence,
            position: None,
        },
    };
    let written = sink.write(&batch).await.map_err(|error| error.report())?;
    sink.flush().await.map_err(|error| error.report())?;
    let SinkWriteResult::Each(outcomes) = written else {
        return Ok(());
    };
    for (outcome, entry) in outcomes.into_iter().zip(entries) {
        match outcome {
            RecordOutcome::Written => {}
            // The whole batch is retried; a sink that deduplicates by ID stores each entry once.
            RecordOutcome::Retry { reason, .. } => return Err(reason),
            RecordOutcome::Rejected { reason } => {
                let number = entry.sequence;
                tracing::error!(
                    number,
                    reason,
                    "the sink rejected an audit entry; it remains only in the metadata store"
                );
            }
        }
    }
    Ok(())
}

/// Replaces the API's secret marker objects with a string, because databases reserve names that
/// start with `$`.
fn replace_secret_markers(value: &mut Value) {
    match value {
        Value::Object(members) if members.keys().any(|name| name.starts_with('$')) => {
            *value = "[secret]".into();
        }
        Value::Object(members) => members.values_mut().for_each(replace_secret_markers),
        Value::Array(items) => items.iter_mut().for_each(replace_secret_markers),
        _ => {}
    }
}

/// Converts an entry to a record, in the same form as the API returns it.
fn to_record(entry: &AuditEntry) -> SinkRecord {
    let draft = &entry.draft;
    let mut details = serde_json::from_slice(&draft.document).unwrap_or(Value::Null);
    replace_secret_markers(&mut details);
    let payload = json!({
        "sequence": entry.sequence, "at": rfc3339_ms(entry.at_ms as i64), "user": &*draft.user, "action": &*draft.action,
        "entity_kind": &*draft.entity_kind, "entity_id": &*draft.entity_id, "details": details,
    });
    let mut message = Message::new(format!("journal-{}", entry.sequence), payload.to_string());
    message.event_time_ms = Some(entry.at_ms as i64);
    message.ingest_time_ms = entry.at_ms as i64;
    SinkRecord {
        seq: entry.sequence,
        message,
    }
}
