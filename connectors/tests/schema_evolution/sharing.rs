//! Target tables that several writers use, and targets that lose what they had committed.

use hermod_sdk::MessageMetadata;

use super::*;

fn snapshot_row(database: &str, table: &str, id: u64) -> Message {
    let mut message = numbered(table, id).with_operation(Operation::Snapshot);
    message.database = database.into();
    message
}

fn truncate_of(row: &Message) -> Message {
    let event = TableEvent::truncate_before_snapshot();
    let mut truncate = Message::of_table("t", event).with_table(row.table.clone());
    truncate.database = row.database.clone();
    for (name, value) in row.metadata.iter() {
        truncate.metadata.set(name.clone(), value.clone());
    }
    truncate
}

/// Opens the sink of another workflow with the same settings.
async fn other_workflow<'a>(target: &Target<'a>, workflow: &str) -> Target<'a> {
    let mut cx = context(1);
    cx.workflow = workflow.into();
    let connector = hermod_connectors::sink(target.kind).unwrap();
    let factory = connector.configure(&target.config).unwrap();
    Target {
        sink: factory.open(cx).await.unwrap(),
        config: target.config.clone(),
        next_seq: 1,
        ..*target
    }
}

async fn check_other_workflows(target: &mut Target<'_>) {
    let rows = |database, id| ["one", "two"].map(|table| snapshot_row(database, table, id));
    target.write(&rows("east", 1)).await;

    let mut west = other_workflow(target, "west").await;
    west.write(&rows("west", 2)[..1]).await;
    assert_eq!(target.sql("SELECT id FROM one"), "1");
    assert_eq!(target.sql("SELECT id FROM west_one"), "2");
    assert_eq!(diverged_tables(&mut west), "");

    // It may be a successor, or read another server.
    let mut namesake = other_workflow(target, "namesake").await;
    namesake.write(&rows("east", 3)[..1]).await;
    assert_eq!(diverged_tables(&mut namesake), "east.one");

    // A table that was dropped belongs to whoever creates it again.
    target.sql("DROP TABLE two");
    west.write(&rows("west", 4)[1..]).await;
    let row = snapshot_row("west", "two", 5);
    west.write(&[truncate_of(&row), row]).await;
    assert_eq!(target.sql("SELECT id FROM two"), "5");
    assert_eq!(diverged_tables(&mut west), "");
}

async fn check_sources_with_the_same_table(target: &mut Target<'_>) {
    let shard = |key: &'static str, source: &'static str, id| {
        let mut message = snapshot_row("shop", "sharded", id);
        message.metadata.set(key, source);
        message
    };
    let east = shard(MessageMetadata::FIRST_SOURCE, "east", 1);
    let west = shard(MessageMetadata::SOURCE, "west", 2);
    target.write(std::slice::from_ref(&east)).await;
    assert_eq!(diverged_tables(target), "");
    target.write(&[east.clone(), west]).await;
    assert_eq!(diverged_tables(target), "shop.sharded");
    target.reopen().await;
    target.write(&[truncate_of(&east)]).await;
    assert_eq!(target.sql("SELECT id FROM sharded ORDER BY id"), "1 2");
    assert_eq!(diverged_tables(target), "shop.sharded");
}

pub(super) async fn check_all(target: &mut Target<'_>) {
    target.sink.take_notices();
    check_other_workflows(target).await;
    check_sources_with_the_same_table(target).await;
}

#[tokio::test]
async fn i12_target_that_loses_a_commit_marks_every_table() {
    let database = shared().database();
    let config = json!({"connection_string": database.url(), "sslmode": "disable"});
    let client = |sql: &str| database.sql(sql);
    let mut target = Target::new("postgres", config, &client).await;
    for (id, lost, expected) in [(1, 0, &[][..]), (3, 1, &[""])] {
        target.write(&[numbered("t", id)]).await;
        target.sql(&format!(
            "UPDATE hermod_tokens SET sequence = sequence - {lost} WHERE stream <> '';
             SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity
             WHERE datname = current_database() AND pid <> pg_backend_pid()"
        ));
        // The first write may still find the old connection.
        let row = [numbered("t", id + 1)];
        if deliver(&mut target, &row).await.is_empty() {
            target.write(&row).await;
        }
        let notices = target.sink.take_notices().into_iter();
        let diverged = notices.filter(|notice| notice.kind == TableNoticeKind::Diverged);
        let tables: Vec<_> = diverged.map(|notice| notice.table).collect();
        assert_eq!(tables, expected);
    }
}
