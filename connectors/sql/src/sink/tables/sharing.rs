//! Finds out whether a target table also holds rows that are not a source table's own (I12).
//!
//! Such rows come from another source table of this sink, from a table of the same name that another
//! of the workflow's sources captures, or from another sink.

use hermod_connectors_kit::offset::OFFSET_TABLE;
use hermod_sdk::{ConnectorError, Message, MessageMetadata};

use super::target::{TableManager, follows_earlier_rows};
use crate::sink::{
    backend::{
        origins::{OtherWriter, origin},
        store::SqlSinkConnection,
    },
    model::config::SqlMapping,
    schema::table_state::KnownTable,
};

/// Adds a message's source to those that have written to a table.
pub(crate) fn add_source(sources: &mut Vec<String>, message: &Message) {
    let label = message.metadata.source().map(ToString::to_string);
    let is_first = message
        .metadata
        .get(MessageMetadata::FIRST_SOURCE)
        .is_some();
    match (label, &mut sources[..]) {
        (None, []) => sources.push(String::new()),
        (None, _) => {}
        (Some(label), known) if known.contains(&label) => {}
        (Some(label), [only]) if only.is_empty() && is_first => *only = label,
        (Some(label), _) => sources.push(label),
    }
}

impl<S: SqlSinkConnection> TableManager<'_, S> {
    /// Returns whether each source table is meant to have a target of its own.
    pub(crate) fn separates_tables(&self) -> bool {
        self.settings.route.has_table() && !self.settings.merge_tables
    }

    /// Returns the other sinks that write to a table.
    fn writers_of<'a>(
        &'a self,
        known: &'a KnownTable,
        source: &Message,
    ) -> impl Iterator<Item = &'a OtherWriter> {
        let pair = origin(&known.table.sql, source);
        self.catalog
            .origins
            .other_writers()
            .iter()
            .filter(move |writer| {
                writer.origins.has_target(pair)
                    && !known.state.former_writers.contains(&writer.id())
            })
    }

    /// Returns whether a table may also hold rows of source tables other than a message's.
    pub(crate) fn is_shared(&self, known: &KnownTable, source: &Message) -> bool {
        let pair = origin(&known.table.sql, source);
        // Another sink with the same source table may be this one's predecessor.
        let has_other_rows =
            |writer: &OtherWriter| self.settings.merge_tables || writer.origins.is_shared(pair);
        self.catalog.origins.own().is_shared(pair)
            || known.state.sources.len() > 1
            || (self.settings.route.has_table()
                && self.writers_of(known, source).any(has_other_rows))
    }

    /// Returns the copy of another source table that truncating a table would also empty.
    pub(crate) async fn nested_copy(
        &mut self,
        known: &KnownTable,
        source: &Message,
    ) -> Result<Option<String>, ConnectorError> {
        let as_replica = self.settings.is_replica() && source.is_from_database_server();
        if known.table.excludes_inheritors(as_replica) {
            return Ok(None);
        }

        let descendants = self.store.descendants(&known.table).await?;
        Ok(descendants.into_iter().find(|child| {
            let pair = origin(child, source);
            self.catalog.origins.own().is_shared(pair)
                || self
                    .catalog
                    .origins
                    .other_writers()
                    .iter()
                    .any(|writer| writer.origins.is_shared(pair))
        }))
    }

    /// Returns the IDs of the other sinks that have written to a table of this name.
    pub(crate) fn former_writers(&self, known: &KnownTable, source: &Message) -> Vec<u64> {
        self.writers_of(known, source)
            .map(OtherWriter::id)
            .collect()
    }

    /// Records which of the workflow's sources a message to a table comes from.
    pub(crate) async fn record_source(
        &mut self,
        known: &mut KnownTable,
        source: &Message,
    ) -> Result<(), ConnectorError> {
        if self.settings.mapping != SqlMapping::Auto {
            return Ok(());
        }
        let mut state = known.state.clone();
        add_source(&mut state.sources, source);
        let has_joined = state.sources.len() > known.state.sources.len().max(1);
        if has_joined && self.separates_tables() {
            let detail = format!(
                "table `{}` gets rows from several sources with a table of this name, which \
                 overwrite each other if their keys are equal. Give each source a sink with its own \
                 `table`, or set `merge_tables` if this is intended",
                known.name
            );
            self.notices.diverged(source, detail);
        }
        self.save_state(known, state).await
    }

    /// Records that a message's source table is written to a table, and reports who else writes to it.
    pub(crate) async fn claim(
        &mut self,
        known: &mut KnownTable,
        source: &Message,
    ) -> Result<(), ConnectorError> {
        self.admit(&known.table, source).await?;
        self.report_existing_rows(&known.table, source).await?;
        self.record_source(known, source).await?;
        let pair = origin(&known.table.sql, source);
        let had_other_target = self.catalog.origins.own().has_source(source);
        let is_new = self.catalog.add_origin(pair);
        let is_copy = self.settings.mapping == SqlMapping::Auto
            && !self.settings.insert_only
            && (source.row().is_some() || source.table_event().is_some());
        if is_new && had_other_target && is_copy && follows_earlier_rows(source) {
            let detail = format!(
                "earlier rows were written to another table than `{}`. Request a snapshot, or run \
                 `hermod verify --repair`",
                known.name
            );
            self.notices.diverged(source, detail);
        }
        if !self.separates_tables() {
            return Ok(());
        }
        if is_new {
            // Of two sinks that start together, at least one sees the other's origin afterward.
            self.sync_origins().await?;
            self.report_other_writer(known, source);
        }
        if self.is_shared(known, source) {
            let warning = format!(
                "table `{}` holds rows of several source tables, which overwrite each other if \
                 their keys are equal. Use `{{database}}` or `{{schema}}` in `table`, or set \
                 `merge_tables` if this is intended",
                known.name
            );
            self.notices.warn(source, &warning);
        }
        Ok(())
    }

    /// Records the origins of tables that were just created, each for one source table.
    pub(super) async fn claim_created(
        &mut self,
        tables: Vec<(&KnownTable, &Message)>,
    ) -> Result<(), ConnectorError> {
        for (known, source) in &tables {
            self.catalog.add_origin(origin(&known.table.sql, source));
        }

        self.sync_origins().await?;
        for (known, source) in tables {
            self.report_other_writer(known, source);
        }
        Ok(())
    }

    fn report_other_writer(&mut self, known: &KnownTable, source: &Message) {
        let Some(OtherWriter { workflow, sink, .. }) = self.writers_of(known, source).next() else {
            return;
        };

        let detail = format!(
            "sink `{sink}` of workflow `{workflow}` has also written to table `{}`, and rows with \
             equal keys overwrite each other. Change `table`, or set `merge_tables` if this is \
             intended. If that sink no longer exists, delete its rows from `{OFFSET_TABLE}` and \
             request a snapshot",
            known.name
        );
        self.notices.diverged(source, detail);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn source_that_was_alone_stays_the_same_when_another_is_added_or_removed() {
        let count = |labels: &[(&'static str, &'static str)]| {
            let mut sources = Vec::new();
            for (key, label) in labels {
                let mut message = Message::new("1", "{}");
                message.metadata.set(*key, *label);
                add_source(&mut sources, &message);
            }
            sources.len()
        };
        let alone = ("other", "");
        let (east, west) = (
            (MessageMetadata::FIRST_SOURCE, "east"),
            (MessageMetadata::SOURCE, "west"),
        );
        assert_eq!(count(&[alone, east, east, alone]), 1);
        assert_eq!(
            count(&[west, alone, (MessageMetadata::FIRST_SOURCE, "west")]),
            1
        );
        assert_eq!(count(&[alone, west]), 2);
        assert_eq!(count(&[west, east, west]), 2);
    }
}
