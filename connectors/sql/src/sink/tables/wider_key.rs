//! Admits a table whose key has more columns than its source's, as a partitioned one does (I12).
//!
//! An update of such a column moves a row. Unless the old row is found, both remain.

use std::{collections::HashMap, sync::Arc};

use hermod_sdk::{ConnectorError, ErrorKind, Message, RowOrigin};

use super::{
    catalog::TableResolveError,
    target::{TableManager, list_names},
};
use crate::{
    name::SqlTableName,
    sink::{
        backend::store::SqlSinkConnection,
        model::{config::SqlWiderKey, table::SqlTargetTable},
        rows::mapping::WiderKey,
        schema::table_state::KnownTable,
    },
};

const REMEDIES: &str = "if the source's key is unique in that table, set `on_wider_key: source_key`. Otherwise have the \
     source send old rows (`REPLICA IDENTITY FULL`), skip the sink's backlog and request a snapshot. If those \
     columns never change, set `on_wider_key: warn`";

/// Each table as it was described, and with a narrowed key. Changes are ordered only among mappings that share one.
#[derive(Default)]
pub(super) struct NarrowedTables(HashMap<SqlTableName, [Arc<SqlTargetTable>; 2]>);

impl NarrowedTables {
    fn get(&mut self, known: &KnownTable, key: &[usize]) -> Arc<SqlTargetTable> {
        if let Some([described, narrowed]) = self.0.get(&known.name)
            && Arc::ptr_eq(described, &known.table)
            && narrowed.key == key
        {
            return Arc::clone(narrowed);
        }

        let narrowed = Arc::new(known.table.with_narrowed_key(key));
        self.0.insert(
            known.name.clone(),
            [Arc::clone(&known.table), Arc::clone(&narrowed)],
        );
        narrowed
    }
}

impl<S: SqlSinkConnection> TableManager<'_, S> {
    /// Returns the table as the rows of a source table are to be found in it.
    pub(super) fn admit_wider_key(
        &mut self,
        mut known: KnownTable,
        source: &Message,
    ) -> Result<KnownTable, TableResolveError> {
        let Some(wider) = WiderKey::of(&known.table, source, self.settings) else {
            return Ok(known);
        };
        if self.settings.on_wider_key == SqlWiderKey::SourceKey {
            known.table = self.catalog.narrowed.get(&known, &wider.source_key);
            return Ok(known);
        }
        let lacks_old_values =
            wider.has_computed_column || source.origin().is_some_and(RowOrigin::lacks_old_rows);
        if wider.moving.is_empty() || !lacks_old_values || !source.is_from_database_server() {
            return Ok(known);
        }

        let problem = format!(
            "the key of table `{}` also has {}, whose old values the source does not send, so a row in which \
             those change would double",
            known.name,
            list_names(
                wider
                    .moving
                    .iter()
                    .map(|index| &known.table.columns[*index].spec)
            )
        );
        if self.settings.on_wider_key == SqlWiderKey::Refuse {
            let error =
                ConnectorError::new(ErrorKind::ACTION_REQUIRED, problem).with_remedy(REMEDIES);
            return Err(TableResolveError::Table(error));
        }
        self.notices
            .warn(source, &format!("{problem}. To fix it: {REMEDIES}"));
        Ok(known)
    }
}
