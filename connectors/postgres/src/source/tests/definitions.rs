//! The indexes, defaults and sequences that `copy` asks for.

use hermod_connectors_sql::filter::CopiedDefinition;
use hermod_sdk::{ColumnDefault, IndexDefinition, TableDefinition};

use super::*;

fn definition(message: &Message) -> Option<&TableDefinition> {
    match message.table_event()? {
        TableEvent::SchemaChange { definition, .. } => definition.as_ref(),
        _ => None,
    }
}

async fn next_definition(source: &mut PostgresCdcSource, table: &str) -> TableDefinition {
    let is_next = |it: &Message| *it.table == *table && definition(it).is_some();
    let (messages, _) = read_until(source, is_next).await;
    definition(&messages[messages.len() - 1]).unwrap().clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn copies_portable_indexes_defaults_and_sequences() {
    let table = "CREATE TABLE t (id serial PRIMARY KEY, n bigint GENERATED ALWAYS AS IDENTITY (START 50), \
        state text DEFAULT 'it''s', at timestamptz DEFAULT now(), luck float8 DEFAULT random(), secret int DEFAULT 1); \
        CREATE INDEX by_state ON t (state, at) INCLUDE (n); CREATE INDEX ON t (lower(state)); \
        CREATE INDEX ON t (at) WHERE n > 0; CREATE INDEX ON t (secret); INSERT INTO t DEFAULT VALUES";
    let mut fixture = CdcFixture::new(shared(), &["t"], table);
    fixture.config.exclude_columns = vec!["t.secret".to_owned()];
    fixture.config.copy = vec![
        CopiedDefinition::Indexes,
        CopiedDefinition::Defaults,
        CopiedDefinition::Sequences,
    ];
    let mut source = fixture.open(None).await.unwrap();
    let definition = next_definition(&mut source, "t").await;
    let index = IndexDefinition::new("by_state", vec!["state".into(), "at".into()], false);
    assert_eq!(definition.indexes, [index]);
    let expected = [
        ("id".into(), ColumnDefault::Sequence { next: 2 }),
        ("n".into(), ColumnDefault::Sequence { next: 51 }),
        ("state".into(), ColumnDefault::Constant("it's".into())),
        ("at".into(), ColumnDefault::Now),
    ];
    assert_eq!(definition.defaults, expected);
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn dropped_unique_index_is_announced_before_the_row_that_violates_it() {
    let table = "CREATE TABLE t (id int PRIMARY KEY, n int); CREATE UNIQUE INDEX u ON t (n); \
        CREATE INDEX i ON t (n); INSERT INTO t VALUES (1, 1)";
    let mut fixture = CdcFixture::new(shared(), &["*"], table);
    fixture.config.copy = vec![CopiedDefinition::Indexes];
    let mut source = fixture.open(None).await.unwrap();
    assert_eq!(next_definition(&mut source, "t").await.indexes.len(), 2);
    fixture.run("DROP INDEX u; INSERT INTO t VALUES (2, 1)");
    let (messages, _) = read_until(&mut source, |it| is_insert_of(it, "2")).await;
    let indexes = [IndexDefinition::new("i", vec!["n".into()], false)];
    assert_eq!(
        messages.iter().rev().find_map(definition).unwrap().indexes,
        indexes
    );
    // A renamed table has a new target.
    fixture.run("ALTER TABLE t RENAME TO renamed");
    assert_eq!(
        next_definition(&mut source, "renamed").await.indexes,
        indexes
    );
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_snapshot_announces_the_tables_without_rows() {
    let tables = "CREATE TABLE empty (id int PRIMARY KEY); \
        CREATE TABLE emptied (id int PRIMARY KEY); INSERT INTO emptied VALUES (1); DELETE FROM emptied; \
        CREATE TABLE parts (id int PRIMARY KEY) PARTITION BY LIST (id); \
        CREATE TABLE one PARTITION OF parts FOR VALUES IN (1); \
        CREATE TABLE two PARTITION OF parts FOR VALUES IN (2); INSERT INTO parts VALUES (1); \
        CREATE TABLE last (id int PRIMARY KEY); INSERT INTO last VALUES (1)";
    let fixture = CdcFixture::new(shared(), &["empty", "emptied", "parts", "last"], tables);
    let mut source = fixture.open(None).await.unwrap();
    let mut read = Vec::new();
    while read.len() < 4 {
        let result = tokio::time::timeout(super::TIMEOUT, source.read(super::LIMIT)).await;
        if let hermod_sdk::ReadOutcome::Batch(batch) = result.unwrap().unwrap() {
            read.extend(batch.messages);
        }
    }
    let describe = |it: &Message| format!("{} {}", it.table, it.table_event().is_some());
    let read: Vec<_> = read.iter().map(describe).collect();
    assert_eq!(
        read,
        ["empty true", "emptied true", "parts false", "last false"]
    );
    source.close().await.unwrap();
}
