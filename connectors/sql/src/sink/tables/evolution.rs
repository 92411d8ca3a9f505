//! Brings a table's types, constraints and key in line with the rows that arrive (I12).
//!
//! A column is widened as soon as a value needs it. Anything else happens at the first row after the
//! source has announced a schema change, or at the first snapshot row with another key, and only to
//! the parts that changed at the source. The row's schema decides, because only it reflects all of the
//! workflow's steps. But a script may give a column another type in each row, or none, so the event's
//! columns are used for those. An empty table may never get a row, so it follows the event itself.

use hermod_sdk::{
    Column, ColumnKind, ConnectorError, ErrorKind, Message, Operation, SchemaChangePolicy,
};

use super::{
    catalog::TableResolveError,
    hazards::table_hazards,
    target::{TableManager, is_permanent, list_names, read_committed, with_target_names},
};
use crate::{
    name::SqlTableName,
    sink::{
        backend::{origins::origin, store::SqlSinkConnection},
        model::{
            alteration::TableAlteration,
            config::{SqlMapping, SqlWriteSettings},
            table::SqlTargetTable,
        },
        rows::mapping::ColumnNeed,
        schema::{
            table_state::{KnownTable, TableState, has_name, insert_name},
            widening::{covers, is_same_type, is_widening, widened},
        },
    },
};

/// A change that a table needs for one of a batch's rows.
#[derive(Debug)]
pub(crate) struct TableNeed {
    pub(crate) table: SqlTableName,
    /// The message with that row.
    pub(crate) source: Message,
    pub(crate) need: ColumnNeed,
}

/// Returns whether a column's type may stem from a step and the value of one row.
fn may_vary(column: &Column) -> bool {
    column.native.is_empty() && column.size.is_none() && column.kind != ColumnKind::Other
}

/// Returns a row's columns without what is particular to that row, given those of the last event.
fn stable_columns(row: &[Column], announced: &[Column]) -> Vec<Column> {
    let mut columns = row.to_vec();
    for declared in announced {
        let mut declared = declared.clone();
        match columns.iter_mut().find(|own| own.name == declared.name) {
            Some(own) if may_vary(own) => {
                declared.key = own.key;
                *own = declared;
            }
            None if !declared.key => columns.push(declared),
            _ => {}
        }
    }
    columns
}

/// Adds to a table's state the types that the row from which it was taken did not show.
fn complete_columns(state: &mut TableState, columns: Vec<Column>) {
    for mut column in columns {
        let is_dropped = state.dropped.iter().any(|old| old.name == column.name);
        match state.columns.iter_mut().find(|old| old.name == column.name) {
            Some(old) if may_vary(old) && !may_vary(&column) => {
                column.key = old.key;
                *old = column;
            }
            None if !column.key && !is_dropped => state.columns.push(column),
            _ => {}
        }
    }
}

/// Returns the indexes in a table of the key columns among `columns`, or `None` if it lacks one.
fn key_indexes(table: &SqlTargetTable, columns: &[Column]) -> Option<Vec<usize>> {
    let key = Column::ordered_key(columns).into_iter();
    key.map(|column| table.position(&column.name)).collect()
}

fn is_subset(part: &[usize], whole: &[usize]) -> bool {
    part.iter().all(|index| whole.contains(index))
}

fn is_same_set(one: &[usize], other: &[usize]) -> bool {
    is_subset(one, other) && is_subset(other, one)
}

/// Returns whether rows are identified by the table's key, and that key should be the source's.
fn uses_source_key(settings: &SqlWriteSettings) -> bool {
    let history = settings.history.as_ref();
    !settings.insert_only && history.is_none_or(|history| history.by.is_empty())
}

/// Returns whether the table's key is only a part of the source's, so that rows would overwrite each
/// other. After a change of the key, such a row is an old one that is being replayed.
fn has_partial_key(known: &KnownTable, columns: &[Column]) -> bool {
    let table_key = &known.table.key;
    let extends_table_key =
        |key: Vec<usize>| key.len() > table_key.len() && is_subset(table_key, &key);
    !table_key.is_empty()
        && !known.state.has_changed_key
        && key_indexes(&known.table, columns).is_some_and(extends_table_key)
}

/// Returns whether the source's key has changed, and the table still has the old one.
fn has_outdated_key(known: &KnownTable, columns: &[Column]) -> bool {
    let (table, previous) = (&known.table, &known.state.columns);
    let Some(old_key) = key_indexes(table, previous) else {
        return false;
    };
    let is_surrogate = |index: &usize| {
        let column = &table.columns[*index];
        column.has_default && previous.iter().all(|other| other.name != column.spec.name)
    };
    let has_old_key = is_same_set(&table.key, &old_key)
        || (old_key.is_empty() && table.key.iter().all(is_surrogate));
    !previous.is_empty()
        && has_old_key
        && key_indexes(table, columns).is_none_or(|key| !is_same_set(&key, &old_key))
}

/// Describes how a table's key could make different rows of the source overwrite each other.
fn key_hazard(table: &SqlTargetTable, columns: &[Column], source: &Message) -> Option<String> {
    let key_columns = || columns.iter().filter(|column| column.key);
    if table.key.is_empty() || key_columns().next().is_none() {
        return None;
    }
    let table_key = || table.key.iter().map(|index| &table.columns[*index]);
    if key_indexes(table, columns).is_none_or(|key| !is_subset(&key, &table.key)) {
        return Some(format!(
            "the key of table `{}` is {}, but that of its source is {}, so rows that are equal in \
             the former overwrite each other",
            table.name,
            list_names(table_key().map(|column| &column.spec)),
            list_names(key_columns())
        ));
    }

    let column = key_columns().find_map(|key| {
        let column = &table.columns[table.position(&key.name)?];
        column.merges_keys_of(key, source).then_some(column)
    })?;
    Some(format!(
        "key column `{}` of table `{}` has a case-insensitive collation, so rows whose keys differ \
         only in case overwrite each other",
        column.spec.name, table.name
    ))
}

impl<S: SqlSinkConnection> TableManager<'_, S> {
    /// Brings a table in line with the schema of a row. Its missing columns must have been added.
    pub(crate) async fn follow_schema(
        &mut self,
        known: &mut KnownTable,
        source: &Message,
        source_columns: &[Column],
        is_first: bool,
    ) -> Result<(), TableResolveError> {
        let settings = self.settings;
        let columns = stable_columns(source_columns, &known.state.announced);
        let target_names = known.table.column_names();
        let columns = with_target_names(settings, &target_names, &columns);
        let own_columns = with_target_names(settings, &target_names, source_columns);
        let is_shared = self.is_shared(known, source);
        let may_alter = !is_shared && !settings.ignores_schema_changes();
        let has_key = uses_source_key(settings);
        let has_other_key = has_key && has_outdated_key(known, &columns);
        if has_other_key && may_alter {
            self.notice_new_key(known, source, is_first).await?;
        }
        let is_key_outdated = has_other_key && known.state.expects_change;
        let is_key_partial = has_key && has_partial_key(known, &columns);
        let is_pending = known.state.expects_change || !known.state.outdated.is_empty();
        if may_alter && (is_pending || is_key_partial) {
            if !is_first {
                return Err(TableResolveError::Deferred);
            }
            // I5: a former owner must not undo later changes.
            read_committed(&mut *self.store, self.cx, self.batch).await?;
            self.follow_types(known, source, &columns).await?;
            if is_key_outdated || is_key_partial {
                self.change_key(known, source, &columns).await?;
            }
            // The event may have been for another table that had this one's name.
            self.relax_dropped_columns(known, source, &own_columns)
                .await?;
        } else if is_key_outdated && !is_shared {
            let message = format!(
                "the source's key has changed, but `on_schema_change` is `ignore`. Change the key of \
                 table `{}` accordingly, or set `on_schema_change: follow`",
                known.name
            );
            let error = ConnectorError::new(ErrorKind::Rejected, message);
            return Err(TableResolveError::Table(error));
        }
        let is_replayed = known.state.has_changed_key && !known.state.expects_change;
        if has_key
            && !is_replayed
            && let Some(hazard) = key_hazard(&known.table, &columns, source)
        {
            if is_key_partial {
                self.notices.diverged(source, hazard);
            } else {
                self.notices.warn(source, &hazard);
            }
        }
        for hazard in table_hazards(&known.table, &columns, source, settings) {
            self.notices.warn(source, &hazard);
        }
        if is_shared {
            return Ok(());
        }
        let mut state = known.state.clone();
        state.announced.clear();
        if state.expects_change || state.columns.is_empty() {
            state.has_changed_key |= is_key_outdated;
            (state.columns, state.expects_change) = (columns, false);
        } else {
            complete_columns(&mut state, columns);
        }
        Ok(self.save_state(known, state).await?)
    }

    /// Gives an empty table the announced types and key, unless a step may change them. `event` must
    /// be committed. The next row is still treated as the first after the change.
    pub(crate) async fn follow_while_empty(
        &mut self,
        event: &Message,
    ) -> Result<(), TableResolveError> {
        let settings = self.settings;
        if settings.mapping != SqlMapping::Auto
            || settings.on_schema_change != SchemaChangePolicy::Follow
            || !self.catalog.origins.own().has_source(event)
        {
            return Ok(());
        }
        let (_, Some(mut known)) = self.find(event).await? else {
            return Ok(());
        };
        let (state, names) = (&known.state, known.table.column_names());
        let columns = with_target_names(settings, &names, &state.announced);
        let is_declared = |column: &Column| !column.native.is_empty();
        let is_retyped = |new: &Column| {
            let mut previous = state.columns.iter();
            previous.any(|old| old.name == new.name && !is_same_type(old, new))
        };
        let has_other_key = uses_source_key(settings) && has_outdated_key(&known, &columns);
        let is_due = state.expects_change
            && !columns.is_empty()
            && columns.iter().chain(&state.columns).all(is_declared)
            && (has_other_key || !state.outdated.is_empty() || columns.iter().any(is_retyped))
            && self
                .catalog
                .origins
                .own()
                .contains(origin(&known.table.sql, event))
            && !self.is_shared(&known, event);
        if !is_due || !self.store.is_empty(&known.table).await? {
            return Ok(());
        }
        // I5: a former owner must not undo later changes.
        read_committed(&mut *self.store, self.cx, self.batch).await?;
        self.follow_types(&mut known, event, &columns).await?;
        // A source may announce no key for a table that another is about to replace.
        let changes_key = has_other_key && columns.iter().any(|column| column.key);
        if changes_key {
            self.change_key(&mut known, event, &columns).await?;
        }
        let mut state = known.state.clone();
        state.has_changed_key |= changes_key;
        for old in &mut state.columns {
            let new = columns.iter().find(|new| new.name == old.name);
            let is_key = if changes_key {
                new.is_some_and(|new| new.key)
            } else {
                old.key
            };
            if let Some(new) = new {
                old.clone_from(new);
            }
            old.key = is_key;
        }
        Ok(self.save_state(&mut known, state).await?)
    }

    /// Handles a row with another key that no event has announced. A snapshot can be ahead of its
    /// source's log, and thus of the event.
    async fn notice_new_key(
        &mut self,
        known: &mut KnownTable,
        source: &Message,
        is_first: bool,
    ) -> Result<(), TableResolveError> {
        if known.state.expects_change || source.operation != Operation::Snapshot {
            return Ok(());
        }
        if !is_first {
            return Err(TableResolveError::Deferred);
        }
        if self.store.is_empty(&known.table).await? {
            let mut state = known.state.clone();
            state.expects_change = true;
            return Ok(self.save_state(known, state).await?);
        }
        let detail = format!(
            "the source's key is no longer that of table `{}`. Request a snapshot",
            known.name
        );
        self.notices.diverged(source, detail);
        Ok(())
    }

    /// Widens the columns that were widened at the source. Any other change of type has to wait
    /// until the table is empty, which it is before the snapshot that follows such a change.
    async fn follow_types(
        &mut self,
        known: &mut KnownTable,
        source: &Message,
        columns: &[Column],
    ) -> Result<(), TableResolveError> {
        let mut state = known.state.clone();
        for column in columns {
            let previous = state.columns.iter().find(|other| other.name == column.name);
            let (Some(previous), Some(index)) = (previous, known.table.position(&column.name))
            else {
                continue;
            };
            if !state.expects_change || is_same_type(previous, column) {
                continue;
            }
            let target = &known.table.columns[index].spec;
            if may_vary(previous) && covers(target, column) {
                continue;
            }
            if !is_widening(previous, column) {
                insert_name(&mut state.outdated, &column.name);
            } else if !covers(target, column)
                && let Some(wide) = widened(target, column, false)
            {
                self.change_type(known, source, wide, false).await?;
            }
        }
        if !state.outdated.is_empty() && self.store.is_empty(&known.table).await? {
            for column in columns {
                if has_name(&state.outdated, &column.name) {
                    self.change_type(known, source, column.clone(), true)
                        .await?;
                }
            }
            state.outdated.clear();
        }
        Ok(self.save_state(known, state).await?)
    }

    /// Changes the type of the column that is named in `to`, if possible.
    async fn change_type(
        &mut self,
        known: &mut KnownTable,
        source: &Message,
        mut to: Column,
        is_empty: bool,
    ) -> Result<(), TableResolveError> {
        let name = to.name.clone();
        let Some(index) = known.table.position(&name) else {
            return Ok(());
        };
        to.key = known.table.columns[index].spec.key;
        let alteration = TableAlteration::ChangeType {
            index,
            to,
            is_empty,
        };
        let change = format!("change the type of column `{name}`");
        let had_default = known.table.columns[index].has_default;
        self.alter_column(known, source, &name, &alteration, &change)
            .await?;

        if had_default
            && known
                .table
                .columns
                .get(index)
                .is_some_and(|column| !column.has_default)
        {
            self.report_to_copy(
                known,
                source,
                &format!("drop the default of column `{name}`"),
            );
        }
        Ok(())
    }

    async fn allow_null(
        &mut self,
        known: &mut KnownTable,
        source: &Message,
        name: &str,
    ) -> Result<(), TableResolveError> {
        let Some(index) = known.table.position(name) else {
            return Ok(());
        };
        let alteration = TableAlteration::AllowNull(index);
        let change = format!("allow NULL in column `{name}`");
        self.alter_column(known, source, name, &alteration, &change)
            .await
    }

    /// Alters one column. If that is not possible, only the rows that depend on it are rejected.
    async fn alter_column(
        &mut self,
        known: &mut KnownTable,
        source: &Message,
        name: &str,
        alteration: &TableAlteration,
        change: &str,
    ) -> Result<(), TableResolveError> {
        if known.failures.iter().any(|(column, _)| column == name) {
            return Ok(());
        }
        match self.alter(known, source, alteration, change).await {
            Err(TableResolveError::Table(error)) if is_permanent(&error) => {
                let warning = format!(
                    "rows that do not fit column `{name}` of table `{}` are rejected: {}",
                    known.name,
                    error.report()
                );
                self.notices.warn(source, &warning);
                self.record_failure(known, name, error.report());
                Ok(())
            }
            result => result,
        }
    }

    /// Keeps a column from being added or altered until the catalog expires.
    fn record_failure(&mut self, known: &mut KnownTable, column: &str, reason: String) {
        known.failures.push((column.to_owned(), reason));
        self.catalog.update(known);
        self.catalog.has_failure = true;
    }

    /// Gives a table the key of `columns`. No row is written until that has succeeded.
    async fn change_key(
        &mut self,
        known: &mut KnownTable,
        source: &Message,
        columns: &[Column],
    ) -> Result<(), TableResolveError> {
        let key_columns = Column::ordered_key(columns);
        let change = if key_columns.is_empty() {
            "remove the key".to_owned()
        } else {
            format!("change the key to {}", list_names(key_columns))
        };
        let valid_from = known.table.versions.as_ref().map(|versions| versions.from);
        let key = key_indexes(&known.table, columns);
        let Some(mut key) = key.filter(|key| !key.is_empty() || valid_from.is_none()) else {
            let message = format!(
                "cannot {change} in table `{}`, which lacks a key column or keeps history",
                known.name
            );
            let error = ConnectorError::new(ErrorKind::Rejected, message);
            return Err(TableResolveError::Table(error));
        };
        key.extend(valid_from);
        self.alter(known, source, &TableAlteration::SetKey(key), &change)
            .await
    }

    /// Allows NULL in the source's former columns that a row lacks.
    async fn relax_dropped_columns(
        &mut self,
        known: &mut KnownTable,
        source: &Message,
        columns: &[Column],
    ) -> Result<(), TableResolveError> {
        let mut names = Vec::new();
        for former in known.state.columns.iter().chain(&known.state.dropped) {
            let is_dropped = columns.iter().all(|column| column.name != former.name);
            if let Some(index) = known.table.position(&former.name).filter(|_| is_dropped)
                && known.table.columns[index].is_required()
                && !known.table.key.contains(&index)
            {
                insert_name(&mut names, &former.name);
            }
        }
        for name in &names {
            self.allow_null(known, source, name).await?;
        }
        Ok(())
    }

    /// Makes the change that a row needs, or else ensures that the row no longer asks for it.
    pub(crate) async fn meet_need(&mut self, need: TableNeed) -> Result<(), ConnectorError> {
        let Some(mut known) = self.catalog.tables.get(&need.table).cloned() else {
            return Ok(());
        };
        let (source, name) = (&need.source, need.need.column_name());
        let before = known.table.clone();
        let result = match &need.need {
            ColumnNeed::Add(column) => {
                let columns = std::slice::from_ref(column);
                self.add_missing_columns(&mut known, source, columns, true)
                    .await
            }
            ColumnNeed::Widen(wide) => {
                self.change_type(&mut known, source, wide.clone(), false)
                    .await
            }
            ColumnNeed::AllowNull(_) => self.allow_null(&mut known, source, name).await,
        };
        let reason = self.isolate(result, source)?.and_then(Result::err);
        if before.columns == known.table.columns {
            let reason = reason.unwrap_or_else(|| {
                format!(
                    "cannot add or alter column `{name}` of table `{}`",
                    known.name
                )
            });
            self.record_failure(&mut known, name, reason);
        }
        Ok(())
    }
}
