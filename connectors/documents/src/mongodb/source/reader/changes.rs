//! Follows the change stream, including what happens to whole collections (I12).

use std::{sync::Arc, time::Instant};

use bson::RawDocument;
use hermod_sdk::{ConnectorError, ErrorKind, TableNoticeKind};

use super::MongodbReader;
use crate::mongodb::source::{
    adjust::{SKIPPED, apply_filter, follow_moved_documents},
    event::collection_of,
    output::{LazyPosition, PositionStep},
    position::{MongodbPosition, encode_token},
};

impl MongodbReader {
    /// Emits the next batch of changes, up to one that requires a snapshot.
    pub(super) async fn fetch_changes(&mut self) -> Result<(), ConnectorError> {
        let mut stream = match self.stream.take() {
            Some(stream) => stream,
            None => Box::pin(self.resume_stream()).await?,
        };
        let batch = match stream.next().await {
            Ok(Some(batch)) => batch,
            Ok(None) => return Ok(()),
            Err(failure) => return self.handle_stream_failure(failure),
        };
        // Whoever waits for the source to catch up need not wait for a heartbeat.
        let has_just_drained = stream.is_drained && !self.position.is_drained;
        self.position.is_drained = stream.is_drained;
        self.cluster_time = batch.cluster_time();
        let (mut events, end_token) = stream.events(&batch)?;
        self.stream = Some(stream);
        if self.position.has_foreign_token {
            // The stream started at the token's time, which earlier events may share.
            let is_new = |token: &RawDocument| self.position.precedes(token);
            events.retain(|event| event.get_document("_id").is_ok_and(is_new));
        }
        if self.client.server_info.is_router {
            follow_moved_documents(&self.client, self.cluster_time, &mut events).await?;
        }
        if !self.filter.is_empty() {
            apply_filter(&self.client, &self.filter, &mut events).await?;
        }
        let (mut base, mut previous) = (Arc::new(self.position.clone()), None);
        for event in &events {
            let token = event.get_document("_id").map_err(|error| {
                let message = "a change event has no resume token";
                ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
            })?;
            if self.affects_collection(event) {
                self.advance(previous)?;
                self.follow_collection(event, token)?;
                if self.position.snapshot.is_some() {
                    return Ok(());
                }
                base = Arc::new(self.position.clone());
            }
            self.emit_change(event, token, &base);
            previous = Some(token);
        }
        self.advance(previous)?;
        self.advance(end_token.filter(|token| self.position.precedes(token)))?;
        if !self.output.is_empty() {
            self.position_emitted_at = Instant::now();
        } else if has_just_drained
            || self.position_emitted_at.elapsed().as_millis() >= self.config.heartbeat_ms.into()
        {
            self.emit_position();
        }
        Ok(())
    }

    fn advance(&mut self, token: Option<&RawDocument>) -> Result<(), ConnectorError> {
        if let Some(token) = token {
            self.position.set_token(encode_token(token)?);
        }
        Ok(())
    }

    fn emit_change(
        &mut self,
        event: &RawDocument,
        token: &RawDocument,
        base: &Arc<MongodbPosition>,
    ) {
        if let Some(message) = self.converter.convert_event(event) {
            self.position.number += 1;
            self.position.record_change(token);
            let position = LazyPosition {
                base: Arc::clone(base),
                number: self.position.number,
                step: PositionStep::Event(token.to_owned()),
            };
            self.output.push(message, position);
        }
    }

    /// Returns whether an event shows that a collection has appeared or disappeared.
    fn affects_collection(&self, event: &RawDocument) -> bool {
        match (event.get_str("operationType"), collection_of(event)) {
            (Ok("drop" | "rename"), _) => true,
            (Ok("create" | "insert" | SKIPPED), Some(name)) => {
                self.position.stale.iter().any(|stale| stale == name)
                    || !self.status.lock().is_listed(name)
            }
            _ => false,
        }
    }

    /// Called with the position before the event.
    fn follow_collection(
        &mut self,
        event: &RawDocument,
        token: &RawDocument,
    ) -> Result<(), ConnectorError> {
        let name = collection_of(event).filter(|name| self.scope.contains(name));
        let target = event.get_document("to").ok().and_then(|target| {
            let is_local = target.get_str("db").ok()? == self.client.database;
            let name = target.get_str("coll").ok()?;
            (is_local && self.scope.contains(name)).then_some(name)
        });
        // A rename from another database names a collection there.
        let namespace = event.get_document("ns").ok();
        let database = namespace.and_then(|namespace| namespace.get_str("db").ok());
        let name = name.filter(|_| database == Some(&self.client.database));
        match (event.get_str("operationType").unwrap_or_default(), name) {
            ("drop", Some(name)) => self.forget_collection(name, "dropped"),
            ("rename", Some(name)) => self.forget_collection(name, "renamed"),
            (_, Some(name)) if self.position.stale.iter().any(|stale| stale == name) => {
                self.status.lock().warning = None;
                self.emit_truncate(name);
            }
            (_, Some(name)) => self.status.lock().set_replaced(name, false),
            (_, None) => {}
        }
        let Some(target) = target else {
            return Ok(());
        };
        self.advance(Some(token))?;
        let mut status = self.status.lock();
        let detail = "a rename or `$out` has replaced the collection";
        status.notify(target, TableNoticeKind::SchemaChanged, detail);
        if self.scope.single().is_some() {
            status.warning = None;
        }
        if self.takes_snapshots() {
            drop(status);
            self.begin_snapshot(vec![target.to_owned()], true);
        } else {
            status.set_replaced(target, true);
            drop(status);
            self.position.mark_replaced(target);
        }
        self.emit_position();
        Ok(())
    }

    fn forget_collection(&mut self, name: &str, action: &str) {
        self.position.mark_stale(name);
        let detail =
            format!("the collection was {action}; its copies are kept until it is created again");
        let mut status = self.status.lock();
        status.notify(name, TableNoticeKind::SchemaChanged, &detail);
        if self.scope.named().any(|named| named == name) {
            status.warning = Some(format!("`{name}` no longer exists: {detail}"));
        } else {
            status.unlist(name);
        }
    }
}
