//! Values and tables that a target rejects.

use super::*;

#[tokio::test]
async fn i12_unsupported_values_follow_the_policy() {
    for (policy, codes, rows) in [("reject", "x", ""), ("set_null", "w", "1|t")] {
        let database = shared().database();
        let config = json!({"connection_string": database.url(), "on_unsupported_value": policy});
        let client = |sql: &str| database.sql(sql);
        let mut target = Target::new("postgres", config, &client).await;
        let columns = [
            key(integer("id", 32)),
            Column::new("seen", ColumnKind::Date),
        ];
        let zero_date = row(
            "v",
            &columns,
            CREATE,
            &json!({"id": 1, "seen": "0000-00-00"}),
        );
        let outcomes = target.try_write(&[zero_date]).await;
        assert_eq!(outcome_codes(&outcomes), codes);
        assert_eq!(target.sql("SELECT id, seen IS NULL FROM v"), rows);
        let reports = format!("{outcomes:?} {:?}", target.sink.take_notices());
        assert!(reports.contains("`seen`"), "{reports}");
    }
}

#[tokio::test]
async fn postgres_rejects_only_the_row_that_aborts_a_copy_midway() {
    let database = shared().database();
    database.sql("CREATE TABLE c (id int PRIMARY KEY, at timestamptz)");
    let client = |sql: &str| database.sql(sql);
    let config = json!({"connection_string": database.url()});
    let mut target = Target::new("postgres", config, &client).await;
    let columns = [key(integer("id", 32)), integer("at", 64)];
    let rows = (0..1200).map(|id| {
        let at = if id == 900 { json!(1e300) } else { json!(null) };
        row("c", &columns, CREATE, &json!({"id": id, "at": at}))
    });
    let codes = deliver(&mut target, &rows.collect::<Vec<_>>()).await;
    assert_eq!(codes, "w".repeat(900) + "x" + &"w".repeat(299));
    assert_eq!(target.sql("SELECT count(*) FROM c"), "1199");
}

#[tokio::test]
async fn postgres_separates_boxes_with_semicolons() {
    let database = shared().database();
    database.sql("CREATE TABLE b (id int PRIMARY KEY, boxes box[])");
    let client = |sql: &str| database.sql(sql);
    let config = json!({"connection_string": database.url()});
    let mut target = Target::new("postgres", config, &client).await;
    let mut boxes = Column::new("boxes", ColumnKind::Other);
    boxes.list = true;
    let columns = [key(integer("id", 32)), boxes];
    let values = json!({"id": 1, "boxes": ["(1,1),(0,0)", null, "(2,2),(0,0)"]});
    for operation in [CREATE, UPDATE] {
        target
            .write(&[row("b", &columns, operation, &values)])
            .await;
    }
    let stored = target.sql("SELECT boxes FROM b");
    assert_eq!(stored, "{(1,1),(0,0);NULL;(2,2),(0,0)}");
}

#[tokio::test]
async fn i13_unusable_table_blocks_no_other() {
    let database = shared().database();
    database.sql("CREATE VIEW bad AS SELECT 1 AS id");
    let client = |sql: &str| database.sql(sql);
    let config = json!({"connection_string": database.url()});
    let mut target = Target::new("postgres", config, &client).await;
    let columns = [key(integer("id", 32))];
    let insert = |table: &str, id: u64| row(table, &columns, CREATE, &json!({"id": id}));
    let outcomes = target
        .try_write(&[insert("good", 1), insert("bad", 1), insert("bad", 2)])
        .await;
    assert_eq!(outcome_codes(&outcomes), "wxx");
    target.write(&[insert("good", 2)]).await;
    let notices = target.sink.take_notices();
    assert_eq!(
        (&*notices[0].table, notices[0].kind),
        ("bad", TableNoticeKind::Diverged)
    );
}

#[tokio::test]
async fn i13_table_without_privileges_blocks_no_other_unless_all_fail() {
    let database = shared().database();
    let role = database.sql("SELECT 'writer_' || current_database()");
    database.sql(&format!(
        "CREATE ROLE {role}; GRANT CREATE ON SCHEMA public TO {role}; \
         ALTER DATABASE {} SET role = {role}",
        database.sql("SELECT current_database()")
    ));
    let client = |sql: &str| database.sql(sql);
    let config = json!({"connection_string": database.url()});
    let mut target = Target::new("postgres", config, &client).await;
    let rows = |id| [numbered("a", id), numbered("b", id)];
    target.write(&rows(1)).await;
    target.sql(&format!("REVOKE INSERT ON a FROM {role}"));
    assert_eq!(
        deliver(&mut target, &[rows(2), rows(3)].concat()).await,
        "xwxw"
    );
    assert_eq!(diverged_tables(&mut target), "a");
    target.sql(&format!("REVOKE INSERT ON b FROM {role}"));
    target.reopen().await;
    assert_eq!(deliver(&mut target, &rows(4)).await, "x");
    assert_eq!(deliver(&mut target, &rows(4)[1..]).await, "");
    target.sql(&format!("GRANT INSERT ON b TO {role}"));
    assert_eq!(deliver(&mut target, &rows(4)[1..]).await, "w");
}

#[tokio::test]
async fn i13_truncate_that_a_foreign_key_blocks_pauses_no_other_table() {
    let database = shared().database();
    let client = |sql: &str| database.sql(sql);
    let config = json!({"connection_string": database.url()});
    let mut target = Target::new("postgres", config, &client).await;
    target.write(&[numbered("a", 1), numbered("b", 1)]).await;
    target.sql("CREATE TABLE notes (a int REFERENCES a)");
    let truncate = Message::of_table("t", TableEvent::truncate_before_snapshot());
    let messages = [truncate.with_table("a"), numbered("a", 2), numbered("b", 2)];
    assert_eq!(deliver(&mut target, &messages).await, "xww");
    assert_eq!(diverged_tables(&mut target), "a");
}
