//! Handles query events: transaction boundaries and statements that affect whole tables.

use hermod_sdk::TableEvent;

use super::{BinlogDecoder, BinlogStreamError, BinlogTransaction};
use crate::source::{
    catalog::{TableName, qualified_name},
    codec::{
        binlog::{
            decompress,
            event::{BinlogEvent, QueryEvent, kind},
        },
        change::table_event_message,
    },
    snapshot::xa::hash_xid,
    stream::statement::{BinlogStatement, StatementContext},
};

impl BinlogDecoder {
    pub(super) fn handle_query(
        &mut self,
        event: &BinlogEvent,
        start: u64,
    ) -> Result<(), BinlogStreamError> {
        match self.parse_query(event)? {
            BinlogStatement::Begin => self.ensure_transaction(start).is_multi_statement = true,
            BinlogStatement::XaStart => {
                let transaction = self.ensure_transaction(start);
                transaction.is_multi_statement = true;
                transaction.revocable = Some(Vec::new());
            }
            BinlogStatement::Rollback if self.is_partly_emitted() => {
                return Err(BinlogStreamError::RolledBack);
            }
            BinlogStatement::Commit | BinlogStatement::Rollback => {
                self.commit();
                return Ok(());
            }
            BinlogStatement::Savepoint => {
                self.ensure_transaction(start)
                    .revocable
                    .get_or_insert_default();
            }
            BinlogStatement::RollbackToSavepoint => {
                // Reading all rows since the first savepoint again is harmless.
                let revocable = self.ensure_transaction(start).revocable.clone();
                self.undo(revocable.unwrap_or_default());
            }
            BinlogStatement::XaCommit(id) => self.end_prepared(hash_xid(&id), false),
            BinlogStatement::XaRollback(id) => self.end_prepared(hash_xid(&id), true),
            BinlogStatement::Truncate(table) => self.handle_truncate(event, start, &table),
            BinlogStatement::Dml(tables) => {
                let mut tables = tables.iter();
                if let Some(table) = tables.find(|table| self.scope.contains(&table.0, &table.1)) {
                    return Err(BinlogStreamError::StatementBased(qualified_name(table)));
                }
            }
            BinlogStatement::Ddl(changes) => {
                self.note_ddl(&event.body, event.kind != kind::QUERY);
                self.handle_ddl(event, start, changes)?;
            }
            BinlogStatement::DropDatabase(name) => {
                self.handle_drop_database(event, start, &name)?;
            }
            BinlogStatement::Other => {}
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

    fn parse_query(&self, event: &BinlogEvent) -> Result<BinlogStatement, BinlogStreamError> {
        let query = QueryEvent::parse(&event.body)?;
        let database = String::from_utf8_lossy(query.database);
        let context = StatementContext {
            database: &database,
            sql_mode: query.sql_mode,
            is_mariadb: self.settings.is_mariadb,
            ignores_case: self.scope.ignores_case(),
        };
        Ok(if event.kind == kind::QUERY {
            BinlogStatement::parse(query.text, context)
        } else {
            BinlogStatement::parse(&decompress::event(query.text)?, context)
        })
    }

    /// Returns the current transaction, starting one if necessary.
    fn ensure_transaction(&mut self, start: u64) -> &mut BinlogTransaction {
        let file = &self.position.file;
        self.transaction
            .get_or_insert_with(|| BinlogTransaction::new(format!("{file}:{start}")))
    }

    pub(super) fn handle_truncate(&mut self, event: &BinlogEvent, start: u64, table: &TableName) {
        let should_emit = self.should_emit(&table.0, &table.1);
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
        self.windows.invalidate(&table.1);
        self.repair_windows.invalidate(&table.1);
        if (event_index, 1) <= self.resume_after {
            return;
        }
        // TRUNCATE resets the AUTO_INCREMENT counter.
        let mut message = table_event_message(id, table, TableEvent::truncate(false, true));
        message.event_time_ms = Some(time);
        let transaction_start = self.unreported_position();
        self.output.push(message, event_index, 1, transaction_start);
        let transaction = self.ensure_transaction(start);
        transaction.emitted += 1;
        transaction.progress = (event_index, 1);
    }
}
