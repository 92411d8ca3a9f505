//! I12: follows schema changes in stream order; see [`crate::source::schema`].

use std::{collections::HashSet, sync::Arc};

use hermod_sdk::{ColumnChange, ConnectorError, TableDefinition, TableEvent, fingerprint};
use serde_json::Value;
use tokio::time::Instant;

use super::{PgoutputDecoder, out_of_order};
use crate::quote;
use crate::source::{
    catalog::{
        definition,
        layout::{PublicationLayout, TableLayout},
    },
    codec::{
        encoder::table_event_message,
        pgoutput::RelationBody,
        relation::{PgTableSchema, StreamedRelation},
    },
    error::{parse_error, tables_changed},
    output::CdcStopReason,
    position::{PgCdcOffset, pending},
    publication,
    schema::{
        KnownTable,
        baseline::SchemaBaseline,
        channel::{BARRIER, CatalogObservation},
        plan::{SchemaPlan, as_streamed},
    },
};

/// Identifies what a schema change event says about a table. Under another name, the table has other
/// targets, which have yet to learn its columns.
pub(super) fn announcement(table: &PgTableSchema) -> u64 {
    let name = [&*table.schema, &*table.name].join("\0");
    fingerprint(name.as_bytes()) ^ table.row_schema.layout_id()
}

impl PgoutputDecoder {
    /// Handles a `Relation` message, which precedes the first row with the new schema.
    pub(super) async fn handle_relation(
        &mut self,
        relation: RelationBody<'_>,
    ) -> Result<(), CdcStopReason> {
        let relation = StreamedRelation::parse(&relation).map_err(parse_error)?;
        let mut table = self.load_table(&relation).await?;
        self.relations.insert(relation.id, relation);
        let (id, transaction) = (table.id, self.transaction.as_ref());
        let transaction = transaction.ok_or_else(out_of_order)?.id;
        let is_partition = self.note_partition(id);
        let known_name = self
            .schemas
            .known
            .get(&id)
            .map(|it| it.layout.display_name());
        let mut changes = None;
        if !self.is_selected(id, &table.schema, &table.name) {
            table.ignore();
            self.computed.remove(&id);
        } else if let Some(known) = self.schemas.known.get_mut(&id) {
            known.described_by = Some((transaction, Instant::now()));
            self.described_root = known.layout.is_partitioned().then_some(id);
            if !known.layout.describes(&table) {
                let old = known.layout.clone();
                changes = Some(self.follow_stream(&old, &table).await?);
            }
        }
        // A partition's rows arrive under its root's name, so it has no target of its own.
        if !table.is_ignored && !is_partition {
            if known_name.is_none_or(|name| *name != format!("{}.{}", table.schema, table.name)) {
                let name = quote::table(&table.schema, &table.name);
                let publication = &self.schemas.publication;
                publication::remember_name(&mut self.catalog, publication, (&name, id)).await?;
                self.reload_successor(&table);
            }
            let definition = self.without_dropped_indexes(&table).await?;
            self.announce(&table, changes, definition);
        }
        self.tables.insert(id, Arc::new(table));
        Ok(())
    }

    /// Makes the first snapshot of a table replace the rows that the stream is about to send under
    /// its name, for an earlier table.
    fn reload_successor(&mut self, earlier: &PgTableSchema) {
        let is_successor = |id: &u32| {
            self.schemas.known.get(id).is_some_and(|known| {
                let layout = &known.layout;
                *id != earlier.id
                    && (&*layout.schema, &*layout.name) == (&*earlier.schema, &*earlier.name)
            })
        };
        let mut base = self.output.base().clone();
        let mut unfinished = base.unfinished().into_iter();
        if let Some((id, _)) = unfinished.find(|(id, replaces)| !replaces && is_successor(id)) {
            base.reload(id, |_| false);
            self.update_queue(base);
        }
    }

    /// Returns a table's definition if it has lost a unique index, which its next row may violate.
    async fn without_dropped_indexes(
        &mut self,
        table: &PgTableSchema,
    ) -> Result<Option<TableDefinition>, ConnectorError> {
        let Some(KnownTable {
            layout,
            definition: Some(sent),
            ..
        }) = self.schemas.known.get_mut(&table.id)
        else {
            return Ok(None);
        };
        if !sent.has_unique_index() {
            return Ok(None);
        }
        let current = definition::read_indexes(&mut self.catalog, &[table.id]).await?;
        let has_changed = current
            .get(&table.id)
            .is_some_and(|it| sent.retain_indexes_of(it));
        Ok(has_changed.then(|| sent.resolve(layout, table)))
    }

    /// Makes a restart read a table again until the next read of the catalog has been followed,
    /// because the catalog may by then show no trace of what the stream has revealed.
    fn suspect(&mut self, table: u32) {
        let mut base = self.output.base().clone();
        base.schemas = SchemaBaseline::suspect(&base.schemas, table);
        self.output.set_base(base);
        self.schemas.channel.request();
    }

    /// Remembers a partition that could be gone before the catalog is next read. The server
    /// describes a partition right after its root. Returns whether the table is one.
    fn note_partition(&mut self, id: u32) -> bool {
        let root = self.described_root.take();
        let root = root.filter(|_| !self.schemas.known.contains_key(&id));
        if let Some(root) = root.and_then(|root| self.schemas.known.get_mut(&root))
            && root.layout.partition(id).is_none()
            && !root.unlisted_partitions.contains(&id)
        {
            root.unlisted_partitions.push(id);
            let root = root.layout.id;
            self.suspect(root);
        }
        root.is_some()
    }

    /// Returns whether a published table is captured. It no longer is once it has been renamed to a
    /// name that `tables` does not select.
    fn is_selected(&mut self, id: u32, schema: &str, name: &str) -> bool {
        let filter = &self.catalog.scope.tables;
        if filter.matches(schema, name) {
            return true;
        }
        let known = self.schemas.known.get(&id).map(|known| &known.layout);
        if let Some(old) = known.filter(|old| filter.matches(&old.schema, &old.name)) {
            let reason = format!(
                "the table was renamed to `{schema}.{name}`, which is not captured; its rows stay in the targets"
            );
            let statuses = &self.schemas.statuses;
            statuses.mark_uncaptured(old.display_name(), reason);
            statuses.forget(id);
            self.schemas.known.remove(&id);
            self.departed.insert(id);
            self.suspect(id);
        }
        !self.catalog.scope.tables.excludes(schema, name) && !self.departed.contains(&id)
    }

    async fn follow_stream(
        &mut self,
        old: &TableLayout,
        table: &PgTableSchema,
    ) -> Result<Vec<ColumnChange>, ConnectorError> {
        self.schemas.channel.request();
        let publication = &self.schemas.publication;
        let mut read =
            PublicationLayout::read(&mut self.catalog, publication, Some(old.id)).await?;
        let Some(current) = read.tables.remove(&old.id) else {
            // The table is gone by now, which the next read of the catalog reports.
            return Ok(Vec::new());
        };
        let (plan, new) = match as_streamed(old, &current, table) {
            Some(streamed) => (
                SchemaPlan::for_stream(old, &streamed, self.truncated_by(old)),
                streamed,
            ),
            None => (SchemaPlan::unexplained(old, table), current),
        };
        self.carry_out(plan, old, (&new, read.finished_at), table)
            .await
    }

    fn truncated_by(&self, table: &TableLayout) -> Option<u32> {
        self.schemas.known.get(&table.id)?.truncated_by
    }

    fn adopt(&mut self, layout: TableLayout, read_at: Instant) {
        self.schemas.statuses.track(&layout);
        self.departed.remove(&layout.id);
        if let Some(known) = self.schemas.known.get_mut(&layout.id) {
            // Under its new name, the table has other targets.
            if known.layout.display_name() != layout.display_name()
                && known.definition.take().is_some()
            {
                self.schemas.channel.request();
            }
            (known.layout, known.read_at) = (layout, read_at);
        } else {
            let known = KnownTable::new(layout, read_at);
            self.schemas.known.insert(known.layout.id, known);
        }
    }

    /// Completes and applies a plan, and adopts the new layout with the time at which it was read.
    /// Returns the changes for the targets.
    async fn carry_out(
        &mut self,
        mut plan: SchemaPlan,
        old: &TableLayout,
        (new, read_at): (&TableLayout, Instant),
        table: &PgTableSchema,
    ) -> Result<Vec<ColumnChange>, ConnectorError> {
        for added in std::mem::take(&mut plan.added) {
            if plan.needs_snapshot {
                break;
            }
            let encoding = table.column(&added.name);
            let text = old.value_of_added(&mut self.catalog, &added).await?;
            let value = text.and_then(|text| match text {
                Some(text) => encoding?.json_value(&text),
                None => Some(Value::Null),
            });
            let column = added.name.into();
            match value {
                Some(value) => plan.changes.push(ColumnChange::Added { column, value }),
                None => plan.needs_snapshot = true,
            }
        }
        let mut base = self.output.base().clone();
        plan.apply(new, &self.schemas, &mut base)?;
        // Adopt first: the backfill of a new partition finds its root in the known layout.
        self.adopt(new.clone(), read_at);
        if !plan.descriptions.is_empty() {
            self.update_queue(base);
        }
        Ok(plan.changes)
    }

    /// Follows what a read of the catalog found, at the marker that was written after it.
    async fn follow_catalog(
        &mut self,
        observation: &CatalogObservation,
    ) -> Result<(), CdcStopReason> {
        let read = &observation.layout;
        self.forget_missing(read);
        let mut is_complete = true;
        for (id, layout) in &read.tables {
            let known = self.schemas.known.get(id);
            if known.is_some_and(|known| known.is_newer_than(read)) {
                is_complete = false;
            } else if self.is_selected(*id, &layout.schema, &layout.name) {
                self.follow_table(layout, observation).await?;
            } else {
                self.ignore(*id);
            }
        }
        if !is_complete {
            self.schemas.channel.request();
            return Ok(());
        }
        // I2: flush first, since the new baseline holds only from the last event onward.
        self.output.send(self.may_await_commit()).await?;
        let mut base = self.output.base().clone();
        base.schemas = SchemaBaseline::of(read).encode();
        self.schemas.check_publication(read, &mut base);
        self.must_reopen = observation.has_new_tables;
        if !self.must_reopen {
            base.catalog = observation.lsn;
        }
        if observation.lsn < self.barrier {
            self.schemas.channel.request();
        }
        self.output.set_base(base);
        // There may be no message to carry it.
        self.idle_deadline = Instant::now();
        Ok(())
    }

    /// Handles a logical message. Returns false if it does not concern the catalog.
    pub(super) async fn handle_catalog_message(
        &mut self,
        content: &[u8],
    ) -> Result<bool, CdcStopReason> {
        if content == BARRIER.as_bytes() {
            self.barrier = self.transaction.as_ref().map(|it| it.commit);
            self.schemas.channel.request();
            return Ok(true);
        }
        let Some(observation) = self.schemas.channel.take(content) else {
            return Ok(false);
        };
        self.follow_catalog(&observation).await?;
        Ok(true)
    }

    /// Emits the position with the new baseline, and has the source reopened there.
    pub(super) async fn reopen(&mut self) -> Result<(), CdcStopReason> {
        self.output.send(false).await?;
        self.output.send_position(self.last_idle_offset).await?;
        Err(tables_changed().into())
    }

    fn forget_missing(&mut self, read: &PublicationLayout) {
        let names: HashSet<_> = read
            .tables
            .values()
            .map(TableLayout::display_name)
            .collect();
        let statuses = &self.schemas.statuses;
        self.schemas.known.retain(|id, known| {
            if read.tables.contains_key(id) {
                return true;
            }
            statuses.forget(*id);
            let name = known.layout.display_name();
            if !names.contains(&name) {
                let reason = "the table was dropped or is no longer in the publication; its rows \
                    stay in the targets";
                statuses.mark_uncaptured(name, reason.to_owned());
            }
            false
        });
    }

    async fn follow_table(
        &mut self,
        new: &TableLayout,
        observation: &CatalogObservation,
    ) -> Result<(), CdcStopReason> {
        let read_at = observation.layout.finished_at;
        self.refresh_if_renamed(new.id).await?;
        let Some(known) = self.schemas.known.get_mut(&new.id) else {
            let mut base = self.output.base().clone();
            SchemaPlan::for_new_table().apply(new, &self.schemas, &mut base)?;
            self.update_queue(base);
            self.adopt(new.clone(), read_at);
            self.refresh_streamed(new).await?;
            // Its definition is sent with the next read.
            self.schemas.channel.request();
            return Ok(());
        };
        let definition = observation.definitions.get(&new.id);
        let definition = definition.filter(|it| known.definition.as_ref() != Some(*it));
        if definition.is_some() {
            known.definition = definition.cloned();
        }
        let mut unlisted = std::mem::take(&mut known.unlisted_partitions).into_iter();
        let has_lost_partition = unlisted.any(|id| new.partition(id).is_none());
        if known.layout == *new && definition.is_none() && !has_lost_partition {
            return Ok(());
        }
        let old = known.layout.clone();
        let mut plan = SchemaPlan::between(&old, new, self.truncated_by(&old));
        if has_lost_partition {
            plan.reload("a new partition was detached or dropped");
        }
        let table = new.to_schema(&mut self.catalog).await?;
        let changes = self.carry_out(plan, &old, (new, read_at), &table).await?;
        self.refresh_streamed(new).await?;
        let changes = (!changes.is_empty() || !old.describes(&table)).then_some(changes);
        if changes.is_some() || definition.is_some() {
            let definition = definition.map(|definition| definition.resolve(new, &table));
            self.announce(&table, changes, definition);
        }
        Ok(())
    }

    /// Rebuilds the schema of a table's streamed rows after a change, which the stream may never
    /// describe: it does not when a partitioned table is renamed. It may also have described the
    /// table before the catalog showed a new key or generated column.
    async fn refresh_streamed(&mut self, layout: &TableLayout) -> Result<(), ConnectorError> {
        if let Some(relation) = self.relations.get_mut(&layout.id) {
            relation.schema.clone_from(&layout.schema);
            relation.name.clone_from(&layout.name);
            let relation = relation.clone();
            let table = self.load_table(&relation).await?;
            self.tables.insert(layout.id, Arc::new(table));
        }
        Ok(())
    }

    /// Gives a table's streamed rows its known name, once the stream has caught up with that.
    pub(super) async fn refresh_if_renamed(&mut self, id: u32) -> Result<(), ConnectorError> {
        if let Some((KnownTable { layout, .. }, streamed)) =
            self.schemas.known.get(&id).zip(self.relations.get(&id))
            && (&layout.schema, &layout.name) != (&streamed.schema, &streamed.name)
        {
            self.refresh_streamed(&layout.clone()).await?;
        }
        Ok(())
    }

    /// Leaves out the streamed rows of a table that is no longer captured.
    fn ignore(&mut self, id: u32) {
        self.computed.remove(&id);
        if let Some(table) = self.tables.get_mut(&id) {
            Arc::make_mut(table).ignore();
        }
    }

    /// Emits a schema change event, if `changes` is present or anything else calls for one.
    pub(super) fn announce(
        &mut self,
        table: &PgTableSchema,
        changes: Option<Vec<ColumnChange>>,
        definition: Option<TableDefinition>,
    ) {
        let current = announcement(table);
        let previous = self.announced.insert(table.id, current);
        let is_changed = changes.is_some() || previous.is_some_and(|it| it != current);
        // A target may need an empty table before it can take rows with the new key or types.
        let truncates = (is_changed || previous.is_none())
            && pending::contains(&self.output.base().altered, table.id);
        if is_changed || truncates {
            self.watermarks.invalidate(table.id);
        } else if definition.is_none() {
            return;
        }
        let changes = changes.unwrap_or_default();
        let id = (!changes.is_empty()).then(|| self.change_id(table.id, &changes));
        let event = TableEvent::schema_change_with(&table.row_schema, changes, definition);
        self.push_uncounted(table, id, event);
        if truncates {
            let truncate = TableEvent::truncate_before_snapshot();
            self.push_uncounted(table, None, self.output.snapshot_ends.promise(truncate));
        }
    }

    /// Returns an ID by which a sink recognizes a repeat, wherever in the stream it is derived.
    fn change_id(&self, table: u32, changes: &[ColumnChange]) -> String {
        let known = self.schemas.known.get(&table).into_iter();
        let columns = known.flat_map(|known| &known.layout.columns);
        let versions: Vec<_> = columns.map(|column| column.version).collect();
        let text = serde_json::to_vec(&(changes, versions)).unwrap_or_default();
        let since = self.output.base().slot.since;
        format!("{since}/{table}:{:x}", fingerprint(&text))
    }

    /// Emits an event that a replay may not produce, so that counting it would change the numbering.
    pub(super) fn push_uncounted(
        &mut self,
        table: &PgTableSchema,
        id: Option<String>,
        event: TableEvent,
    ) {
        let Some(transaction) = &mut self.transaction else {
            return;
        };
        let count = transaction.message_count;
        if count < transaction.skip_count {
            return;
        }
        let id = id.unwrap_or_else(|| {
            let kind = event.kind().name().replace(' ', "-");
            format!("{}:{count}/{}/{kind}", transaction.id_prefix, table.id)
        });
        let mut message = table_event_message(table, id.into(), event);
        message.event_time_ms = Some(transaction.time_ms);
        transaction.has_output = true;
        let offset = PgCdcOffset::Stream(transaction.commit, count, self.last_change);
        self.output.push(message, offset);
    }
}
