//! What a target needs before it can replace the source: every committed change, and the counters.

use hermod_sdk::{
    ConnectorError, ErrorKind, Position, SequenceColumn, SourceSequence, scan::SourceWatermark,
};

use super::{
    MysqlCdcConfig, MysqlCdcPosition, MysqlSnapshot,
    catalog::{self, definition::next_auto_increments, scope::MysqlTableFilter},
    codec::value::charset::MysqlCharsets,
    setup,
    stream::replica,
};
use crate::client::{MysqlSession, quote_identifier, quote_literal};

/// Returns a watermark that a position reaches once it has every transaction committed so far, and
/// owes no snapshot, schema change or repair.
pub(crate) async fn watermark(config: &MysqlCdcConfig) -> Result<SourceWatermark, ConnectorError> {
    if config.snapshot == MysqlSnapshot::Only {
        return Ok(reached_when(|position| {
            position.once.as_ref().is_some_and(|it| it.is_finished())
        }));
    }

    let (mut session, _) = setup::connect(config).await?;
    let end = replica::latest_position(&mut session).await?;
    Ok(reached_when(move |position| {
        position.has_reached(&end)
            && position.copy.is_none()
            && position.again.is_empty()
            && position.altered.is_empty()
            && position.repairing.is_empty()
            && position.pages.as_ref().is_none_or(|pages| {
                pages.again.is_empty() && pages.altered.is_empty() && pages.repairing.is_empty()
            })
    }))
}

/// Reads the auto-increment counters of the captured tables, and MariaDB's sequences.
pub(crate) async fn sequences(
    config: &MysqlCdcConfig,
) -> Result<Vec<SourceSequence>, ConnectorError> {
    let (mut session, scope) = setup::connect(config).await?;
    let charsets = MysqlCharsets::load(&mut session).await?;
    let tables = catalog::list_tables(&mut session, &scope, &charsets).await?;
    let sql = format!(
        "SELECT TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME FROM information_schema.COLUMNS \
         WHERE {} AND EXTRA LIKE '%auto_increment%'",
        scope.catalog_condition()
    );

    let mut counted = Vec::new();
    let mut columns = Vec::new();
    for row in session.rows(&sql).await? {
        let Ok(index) = tables.binary_search_by_key(
            &(row.text(0), row.text(1)),
            catalog::MysqlCatalogTable::table_name,
        ) else {
            continue;
        };
        counted.push(&tables[index]);
        columns.push(row.text(2));
    }
    let counters = next_auto_increments(&mut session, &counted).await?;

    let mut sequences = Vec::new();
    for ((table, column), next) in counted.iter().zip(&columns).zip(counters) {
        let next = next.unwrap_or_else(|| {
            tracing::warn!(
                "cannot read the auto-increment counter of {}, so the target continues after the \
                 highest value in its rows; grant the account SELECT on the whole table",
                table.quoted_name()
            );
            1
        });
        let mut sequence = SourceSequence::new("", "", next.into());
        sequence.columns.push(SequenceColumn::new(
            &table.database,
            "",
            &table.name,
            column,
        ));
        sequences.push(sequence);
    }

    if session.is_mariadb() {
        sequences.extend(sequence_objects(&mut session, &scope, &tables).await?);
    }
    Ok(sequences)
}

/// Reads the sequences that are selected, or in the database of a captured table. The server does
/// not show which cached values it has assigned, so a target continues after all of them.
async fn sequence_objects(
    session: &mut MysqlSession,
    scope: &MysqlTableFilter,
    tables: &[catalog::MysqlCatalogTable],
) -> Result<Vec<SourceSequence>, ConnectorError> {
    // The scope's condition covers whole databases, unless it selects a single table.
    let sql = format!(
        "SELECT TABLE_SCHEMA, TABLE_NAME FROM information_schema.TABLES \
         WHERE ({} OR TABLE_SCHEMA = {}) AND TABLE_TYPE = 'SEQUENCE'",
        scope.catalog_condition(),
        quote_literal(tables.first().map_or("", |table| table.database.as_str()))
    );

    let mut sequences = Vec::new();
    for row in session.rows(&sql).await? {
        let database = row.text(0);
        let name = row.text(1);
        if !scope.contains(&database, &name) && tables.iter().all(|it| it.database != database) {
            continue;
        }

        let quoted = format!(
            "{}.{}",
            quote_identifier(&database),
            quote_identifier(&name)
        );
        let query = format!("SELECT next_not_cached_value FROM {quoted}");
        let state = session.row(&query).await?;
        let Some(next) = state.and_then(|state| state.text(0).parse::<i128>().ok()) else {
            let message = format!("the sequence {quoted} returned no value");
            return Err(ConnectorError::new(ErrorKind::Unavailable, message));
        };

        // An entry without a column tells a target which database the sequence is in.
        let location = SequenceColumn::new(&database, "", &name, "");
        let mut sequence = SourceSequence::new("", name, next);
        sequence.columns.push(location);
        sequences.push(sequence);
    }
    Ok(sequences)
}

fn reached_when(
    is_reached: impl Fn(&MysqlCdcPosition) -> bool + Send + Sync + 'static,
) -> SourceWatermark {
    SourceWatermark::Position(Box::new(move |position: &Position| {
        position
            .decode()
            .is_ok_and(|position| is_reached(&position))
    }))
}
