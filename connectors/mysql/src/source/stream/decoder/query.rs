//! Handles query events: transaction boundaries and statements that affect whole tables.

use hermod_sdk::{Message, TableEvent, Text};

use super::{BinlogDecoder, BinlogStreamError, BinlogTransaction};
use crate::source::{
    codec::binlog::{
        decompress,
        event::{BinlogEvent, QueryEvent, kind},
    },
    position::MysqlSnapshotRequest,
    snapshot::xa::{InDoubtTransactions, hash_xid},
    stream::statement::{BinlogStatement, StatementTableRef},
};

impl BinlogDecoder {
    pub(crate) fn handle_query(
        &mut self,
        event: &BinlogEvent,
        start: u64,
    ) -> Result<(), BinlogStreamError> {
        let query = QueryEvent::parse(&event.body)?;
        let decompressed;
        let text = if event.kind == kind::QUERY {
            query.text
        } else {
            decompressed = decompress::event(query.text)?;
            &decompressed[..]
        };
        let database = &*String::from_utf8_lossy(query.database);
        match BinlogStatement::parse(text) {
            BinlogStatement::Begin => {
                self.ensure_transaction(start).is_multi_statement = true;
                return Ok(());
            }
            BinlogStatement::Commit => {
                self.commit();
                return Ok(());
            }
            BinlogStatement::Rollback => {
                if self
                    .transaction
                    .as_ref()
                    .is_some_and(|transaction| transaction.emitted > 0)
                {
                    return Err(BinlogStreamError::RolledBack);
                }
                self.commit();
                return Ok(());
            }
            BinlogStatement::XaCommit(id) => {
                self.forget_prepared(&id);
            }
            BinlogStatement::XaRollback(id) => {
                if self.forget_prepared(&id) {
                    return Err(BinlogStreamError::RolledBack);
                }
            }
            BinlogStatement::Truncate(table_ref) => {
                let (database, table) = self.qualify(table_ref, database);
                self.handle_truncate(event, start, &database, &table);
            }
            BinlogStatement::Replace(table_ref) => {
                let (database, table) = self.qualify(table_ref, database);
                self.handle_truncate(event, start, &database, &table);
                self.windows.record_ddl(&String::from_utf8_lossy(text));
            }
            BinlogStatement::Dml => {
                let text = String::from_utf8_lossy(text);
                if self.scope.may_be_affected_by(database, &text) {
                    return Err(BinlogStreamError::StatementBased);
                }
            }
            other => self.handle_ddl(start, database, &String::from_utf8_lossy(text), other),
        }
        // A statement without a preceding BEGIN is its own transaction.
        if self
            .transaction
            .as_ref()
            .is_none_or(|transaction| !transaction.is_multi_statement)
        {
            self.commit();
        }
        Ok(())
    }

    /// Handles a DDL statement. `database` is the default for unqualified names.
    fn handle_ddl(&mut self, start: u64, database: &str, text: &str, statement: BinlogStatement) {
        match statement {
            BinlogStatement::Bulk if self.scope.may_be_affected_by(database, text) => {
                let warning = format!(
                    "partitions or tablespaces of a table in `{database}` were exchanged or \
                     removed, and the binlog has no row events for this, so sinks still hold the \
                     old rows; re-snapshot the table"
                );
                self.warn(start, &warning);
            }
            BinlogStatement::Drop(tables) => {
                for table in tables {
                    let (database, table) = self.qualify(table, database);
                    if self.scope.contains(&database, &table) {
                        self.warn_dropped(start, &format!("table `{database}.{table}`"));
                    }
                }
            }
            BinlogStatement::DropDatabase(name) => {
                self.windows.invalidate_all();
                if self.scope.includes_database(&name) {
                    self.warn_dropped(start, &format!("database `{name}`"));
                }
            }
            BinlogStatement::Rename(tables) => self.handle_rename(start, database, tables),
            BinlogStatement::Ddl | BinlogStatement::Bulk => {}
            _ => return,
        }
        self.windows.record_ddl(text);
    }

    /// Returns the current transaction, starting one if necessary.
    fn ensure_transaction(&mut self, start: u64) -> &mut BinlogTransaction {
        let file = &self.position.file;
        self.transaction
            .get_or_insert_with(|| BinlogTransaction::new(format!("{file}:{start}")))
    }

    /// Records a prepared XA transaction. Its changes have been emitted but may still be rolled
    /// back.
    pub(crate) fn record_prepared(&mut self, id: &str) {
        self.forget_prepared(id);
        let Some(transaction) = &self.transaction else {
            return;
        };
        if transaction.index > 0 {
            self.position.prepared.push(hash_xid(id));
        }
        if transaction.events > 0
            && let Some(watermark) = &mut self.position.ahead
        {
            watermark.prepared.push(hash_xid(id));
        }
    }

    /// Forgets a prepared transaction. Returns whether it changed captured tables.
    fn forget_prepared(&mut self, id: &str) -> bool {
        let (id, count) = (hash_xid(id), self.position.prepared.len());
        self.position.prepared.retain(|other| *other != id);
        if let Some(watermark) = &mut self.position.ahead {
            watermark.prepared.retain(|other| *other != id);
        }
        self.position.prepared.len() < count
    }

    /// Records prepared transactions that the server no longer lists.
    pub(crate) fn set_in_doubt(&mut self, in_doubt: InDoubtTransactions) {
        self.in_doubt = Some(in_doubt).filter(|in_doubt| !in_doubt.ids.is_empty());
        self.catch_up();
    }

    /// Drops the in-doubt transactions once it is clear that the binlog has no commit or rollback
    /// for them.
    pub(crate) fn resolve_in_doubt(&mut self) {
        let position = &self.position;
        let is_reached = |in_doubt: &mut InDoubtTransactions| {
            let until = &in_doubt.until;
            position.compare(&until.file, until.offset) != std::cmp::Ordering::Less
        };
        let Some(in_doubt) = self.in_doubt.take_if(is_reached) else {
            return;
        };
        let count = self.position.prepared.len();
        let is_confirmed = |id: &u32| !in_doubt.ids.contains(id);
        self.position.prepared.retain(is_confirmed);
        if self.position.prepared.len() < count {
            let warning = "a prepared transaction was lost in a server crash after its changes were emitted, \
             so the server may not have them; re-snapshot the captured tables";
            self.warn(self.position.at, warning);
        }
    }

    /// Warns the user about a change that produces no message.
    fn warn(&mut self, start: u64, warning: &str) {
        let place = format!("{}:{start}", self.position.file);
        tracing::warn!(%place, "{warning}");
        self.warning = Some(format!("at binlog position `{place}`: {warning}"));
    }

    fn warn_dropped(&mut self, start: u64, warning: &str) {
        let warning = format!("{warning} was dropped; rows already written to sinks remain there");
        self.warn(start, &warning);
    }

    fn handle_rename(
        &mut self,
        start: u64,
        database: &str,
        tables: Vec<(StatementTableRef, StatementTableRef)>,
    ) {
        let tables = tables.into_iter();
        let tables: Vec<_> = tables
            .map(|(from, to)| (self.qualify(from, database), self.qualify(to, database)))
            .collect();
        for (from, to) in &tables {
            let renamed = format!(
                "table `{}.{}` was renamed to `{}.{}`",
                from.0, from.1, to.0, to.1
            );
            if self.scope.contains(&to.0, &to.1) {
                // No sink has the existing rows under the new name.
                if self.snapshots_new_tables {
                    self.warn(
                        start,
                        &format!("{renamed} and will be snapshotted under the new name"),
                    );
                    self.position.queue_snapshot(MysqlSnapshotRequest {
                        database: to.0.clone(),
                        table: to.1.clone(),
                        // Another table may have had this name before.
                        replaces: true,
                    });
                } else {
                    self.warn(
                        start,
                        &format!("{renamed} and is now captured under the new name"),
                    );
                }
            } else if self.scope.contains(&from.0, &from.1)
                && !tables.iter().any(|(_, other)| other == from)
            {
                let warning =
                    format!("{renamed}, which is not captured; further changes will be missed");
                self.warn(start, &warning);
            }
        }
    }

    fn handle_truncate(&mut self, event: &BinlogEvent, start: u64, database: &str, table: &str) {
        let should_emit = self.should_emit(database, table);
        let transaction = self.ensure_transaction(start);
        let event_index = transaction.events;
        transaction.events += 1;
        if !should_emit {
            return;
        }
        let id = format!("{}:{}", transaction.id_prefix, transaction.index);
        transaction.index += 1;
        let time = transaction
            .time_ms
            .unwrap_or(i64::from(event.seconds) * 1000);
        self.windows.invalidate(table);
        if (event_index, 1) <= self.resume_after {
            return;
        }
        // TRUNCATE resets the AUTO_INCREMENT counter.
        let mut message = Message::of_table(id, TableEvent::truncate(false, true));
        message.database = Text::from(database);
        message.table = Text::from(table);
        message.event_time_ms = Some(time);
        let transaction_start = self.unreported_position();
        self.output.push(message, event_index, 1, transaction_start);
        self.ensure_transaction(start).emitted += 1;
    }

    /// Qualifies a table name. `database` is the default for unqualified names.
    fn qualify(
        &self,
        (explicit_database, table): StatementTableRef,
        database: &str,
    ) -> (String, String) {
        let database = explicit_database.unwrap_or_else(|| database.to_owned());
        (self.scope.normalize(database), self.scope.normalize(table))
    }
}
