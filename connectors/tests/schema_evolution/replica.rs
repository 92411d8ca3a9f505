//! Targets that have their source's schema.

use hermod_sdk::{
    FindingSeverity, Message, Operation, RecordOutcome, SequenceColumn, SourceSequence, TableEvent,
    TableNoticeKind,
};
use hermod_testkit::{MariaDbTestServer, MySqlTestServer};
use serde_json::{Value, json};

use super::{CREATE, DELETE, Target, UPDATE, deliver, integer, key, numbered, row};
use crate::postgres::{batch, context, shared};

const SNAPSHOT: Operation = Operation::Snapshot;

const TABLES: &str = "CREATE TABLE parents (id int PRIMARY KEY, n int); \
    CREATE TABLE children (id int PRIMARY KEY, n int, \
    FOREIGN KEY (n) REFERENCES parents (id) ON UPDATE CASCADE ON DELETE CASCADE)";
const CHILDREN: &str = "SELECT * FROM children ORDER BY id";

fn from_mysql(mut message: Message) -> Message {
    message.database = "shop".into();
    message.event_time_ms = Some(1);
    message
}

fn change(table: &str, operation: Operation, id: u64, n: u64) -> Message {
    let columns = [key(integer("id", 32)), integer("n", 32)];
    from_mysql(row(table, &columns, operation, &json!({"id": id, "n": n})))
}

fn truncate(table: &str) -> Message {
    from_mysql(Message::of_table("t", TableEvent::truncate_before_snapshot()).with_table(table))
}

fn marked(mut message: Message, mark: &'static str) -> Message {
    message.metadata.set("_hermod_cascade", mark);
    message
}

fn replica_config(url: &str) -> Value {
    json!({"connection_string": url, "apply_as": "replica"})
}

async fn check_snapshots(target: &mut Target<'_>) {
    target.sql(TABLES);
    target.write(&[change("children", SNAPSHOT, 1, 1)]).await;
    target.write(&[change("children", CREATE, 2, 2)]).await;

    let parents = [1, 2].map(|id| change("parents", SNAPSHOT, id, 0));
    target.write(&parents).await;
    target.write(&[truncate("parents")]).await;
    assert_eq!(target.sql("SELECT count(*) FROM parents"), "0");
    target.write(&parents).await;
    assert_eq!(target.sql(CHILDREN), "1|1 2|2");

    // No database has checked a row that was not captured.
    target.sql(
        "CREATE TABLE events (id int PRIMARY KEY, n int, FOREIGN KEY (n) REFERENCES parents (id))",
    );
    assert_eq!(deliver(target, &[numbered("events", 9)]).await, "x");

    target.sql("CREATE TABLE used (id int PRIMARY KEY, n int); INSERT INTO used VALUES (7, 7)");
    target.write(&[change("used", SNAPSHOT, 1, 1)]).await;
    let mut notices = target.sink.take_notices();
    notices.retain(|notice| notice.kind == TableNoticeKind::Unverified);
    assert!(
        notices.len() == 1 && notices[0].table == "shop.used",
        "{notices:?}"
    );
}

async fn check_cascades(target: &mut Target<'_>) {
    target
        .write(&[marked(change("parents", DELETE, 1, 0), "key_change")])
        .await;
    target
        .write(&[marked(change("parents", CREATE, 5, 0), "key_change")])
        .await;
    assert_eq!(target.sql(CHILDREN), "1|5 2|2");
    assert_eq!(target.sql("SELECT id FROM parents ORDER BY id"), "2 5");

    let changes = [
        change("children", CREATE, 3, 2),
        change("children", UPDATE, 2, 5),
        change("parents", DELETE, 2, 0),
        marked(change("parents", DELETE, 5, 0), "skipped"),
    ];
    target.write(&changes).await;
    assert_eq!(target.sql(CHILDREN), "1|5 2|5");
}

/// Checks that the preflight check and a write both refuse `parents`, and that `apply_as` lifts that.
async fn check_refusal(target: &mut Target<'_>, remedy: &str, apply_as: &str) {
    let factory = hermod_connectors::sink(target.kind)
        .unwrap()
        .configure(&target.config)
        .unwrap();
    let findings = factory.check().await.unwrap();
    // PostgreSQL's obstacle is a foreign key, whose tables the check cannot know to be copied.
    let severity = match target.kind {
        "postgres" => FindingSeverity::Warning,
        _ => FindingSeverity::Fault,
    };
    let finding = findings.iter().find(|finding| finding.weight == severity);
    assert!(format!("{finding:?}").contains(remedy), "{findings:?}");

    target.reopen().await;
    let rows = [change("parents", CREATE, 8, 0)];
    let error = target
        .sink
        .write(&batch(target.next_seq, rows.clone()))
        .await
        .unwrap_err();
    assert!(error.remedy().unwrap().contains(remedy), "{error:?}");
    assert_eq!(target.sql("SELECT count(*) FROM parents WHERE id = 8"), "0");

    target.config["apply_as"] = apply_as.into();
    target.reopen().await;
    target.write(&rows).await;
}

async fn advance(target: &Target<'_>, sequence: SourceSequence) -> u64 {
    let factory = hermod_connectors::sink(target.kind)
        .unwrap()
        .configure(&target.config)
        .unwrap();
    let cx = context(1);
    factory
        .table_target()
        .unwrap()
        .advance_sequences(&cx.workflow, &cx.sink, &[sequence])
        .await
        .unwrap()
}

/// Checks that a counter passes both the rows and the source's counter, and never goes back.
async fn check_counter(target: &mut Target<'_>, table: &str, definition: &str) {
    target.sql(&format!("CREATE TABLE {table} (id {definition}, n int)"));
    target.write(&[change(table, SNAPSHOT, 20, 0)]).await;

    for (next, expected) in [(1, "21"), (50, "50"), (30, "51")] {
        let mut sequence = SourceSequence::new("", "", next);
        sequence
            .columns
            .push(SequenceColumn::new("shop", "", table, "id"));
        assert_eq!(advance(target, sequence).await, 1);

        target.sql(&format!("INSERT INTO {table} (n) VALUES (1)"));
        assert_eq!(
            target.sql(&format!("SELECT id FROM {table} WHERE n = 1")),
            expected
        );
        target.sql(&format!("DELETE FROM {table} WHERE n = 1"));
    }
}

#[tokio::test]
async fn i12_postgres_acts_as_a_replica() {
    let database = shared().database();
    let client = |sql: &str| database.sql(sql);
    let mut target = Target::new("postgres", replica_config(&database.url()), &client).await;
    check_snapshots(&mut target).await;
    check_cascades(&mut target).await;

    target.sql("CREATE SEQUENCE unowned; CREATE SEQUENCE falling INCREMENT -2");
    check_counter(
        &mut target,
        "a",
        "int GENERATED ALWAYS AS IDENTITY PRIMARY KEY",
    )
    .await;
    check_counter(
        &mut target,
        "b",
        "int DEFAULT nextval('unowned') PRIMARY KEY",
    )
    .await;
    assert_eq!(
        advance(&target, SourceSequence::new("public", "missing", 5)).await,
        0
    );
    advance(&target, SourceSequence::new("public", "falling", -9)).await;
    assert_eq!(target.sql("SELECT nextval('falling')"), "-9");

    target.sql(
        "CREATE TABLE base (id int PRIMARY KEY DEFERRABLE, n int); CREATE TABLE heir () INHERITS (base); \
         INSERT INTO heir VALUES (1, 9)",
    );
    for message in [
        truncate("base"),
        change("base", CREATE, 1, 1),
        change("base", CREATE, 1, 2),
        change("base", UPDATE, 1, 3),
    ] {
        target.write(&[message]).await;
    }
    assert_eq!(target.sql("SELECT n FROM base ORDER BY n"), "3 9");
}

#[tokio::test]
async fn i12_postgres_refuses_foreign_keys_that_its_user_may_not_skip() {
    let database = shared().database();
    let user = database.sql("SELECT 'writer_' || current_database()");
    database.sql(&format!(
        "{TABLES}; CREATE ROLE {user} LOGIN PASSWORD 'writes'; GRANT ALL ON SCHEMA public TO {user}; \
         GRANT ALL ON parents, children TO {user}"
    ));
    let url = format!(
        "postgres://{user}:writes@{}",
        database.url().split_once('@').unwrap().1
    );
    let client = |sql: &str| database.sql(sql);
    let mut target = Target::new("postgres", replica_config(&url), &client).await;

    target.write(&[change("plain", CREATE, 1, 1)]).await;
    check_refusal(&mut target, "GRANT SET ON PARAMETER", "client").await;
}

#[tokio::test]
async fn i12_postgres_needs_a_privilege_only_for_keys_between_copied_tables() {
    let database = shared().database();
    let user = database.sql("SELECT 'writer_' || current_database()");
    database.sql(&format!(
        "CREATE ROLE {user} LOGIN; GRANT ALL ON SCHEMA public TO {user}; SET ROLE {user}; \
         CREATE TABLE countries (id int PRIMARY KEY); INSERT INTO countries VALUES (1); \
         CREATE TABLE coupons (id int PRIMARY KEY); \
         CREATE TABLE orders (id int PRIMARY KEY, n int REFERENCES countries ON DELETE CASCADE, coupon int REFERENCES coupons); \
         CREATE TABLE items (id int PRIMARY KEY, n int REFERENCES orders); \
         CREATE TABLE early (id int PRIMARY KEY, n int REFERENCES coupons DEFERRABLE INITIALLY DEFERRED); \
         CREATE TABLE tree (id int PRIMARY KEY, n int REFERENCES tree)"
    ));
    let url = database.url().replace("postgres@", &format!("{user}@"));
    let client = |sql: &str| database.sql(sql);
    let mut target = Target::new("postgres", replica_config(&url), &client).await;

    target.write(&[change("orders", SNAPSHOT, 1, 1)]).await;
    assert_eq!(
        deliver(&mut target, &[change("orders", CREATE, 2, 9)]).await,
        "x"
    );

    let rows = ["items", "countries", "early", "tree"].map(|table| change(table, CREATE, 1, 1));
    for message in rows
        .into_iter()
        .chain([truncate("orders"), change("orders", SNAPSHOT, 3, 9)])
    {
        let error = target
            .sink
            .write(&batch(target.next_seq, [message]))
            .await
            .unwrap_err();
        assert!(
            error.report().contains("GRANT SET ON PARAMETER"),
            "{error:?}"
        );
    }

    target.sql("INSERT INTO coupons VALUES (1)");
    target.write(&[change("early", SNAPSHOT, 1, 1)]).await;
    assert_eq!(target.sql("SELECT id FROM orders"), "1");
}

#[tokio::test]
async fn a_view_that_blocks_a_widening_is_named() {
    let database = shared().database();
    database.sql(
        "CREATE TABLE t (id int PRIMARY KEY, n smallint); CREATE VIEW totals AS SELECT n FROM t",
    );
    let client = |sql: &str| database.sql(sql);
    let mut target = Target::new("postgres", replica_config(&database.url()), &client).await;

    let outcomes = target.try_write(&[change("t", CREATE, 1, 100_000)]).await;
    assert!(
        matches!(&outcomes[0], RecordOutcome::Rejected { reason } if reason.contains("view totals")),
        "{outcomes:?}"
    );
}

#[tokio::test]
async fn i12_mysql_acts_as_a_replica() {
    let database = MariaDbTestServer::shared().database();
    let config = crate::mysql::config(&database.url(), json!({"apply_as": "replica"}));
    let client = |sql: &str| database.sql(sql);
    let mut target = Target::new("mysql", config, &client).await;
    check_snapshots(&mut target).await;
    check_cascades(&mut target).await;
    check_counter(&mut target, "a", "int AUTO_INCREMENT PRIMARY KEY").await;

    if target.sql("SELECT VERSION()").contains("MariaDB") {
        target.sql("CREATE SEQUENCE ids");
        for (next, expected) in [(50, "50"), (30, "51")] {
            let mut sequence = SourceSequence::new("", "ids", next);
            sequence
                .columns
                .push(SequenceColumn::new("shop", "", "ids", ""));
            assert_eq!(advance(&target, sequence).await, 1);
            assert_eq!(target.sql("SELECT NEXTVAL(ids)"), expected);
        }
    }

    target.sql(
        "CREATE TABLE own (id int PRIMARY KEY); INSERT INTO own VALUES (1); \
         CREATE TABLE sales (id int PRIMARY KEY, n int, FOREIGN KEY (n) REFERENCES own (id))",
    );
    let sales = [1, 2].map(|id| change("sales", CREATE, id, id));
    assert_eq!(deliver(&mut target, &sales).await, "wx");

    target.sql("CREATE TRIGGER t BEFORE INSERT ON parents FOR EACH ROW SET NEW.n = 1");
    check_refusal(&mut target, "drop the triggers", "replica_with_triggers").await;
}

#[tokio::test]
async fn i12_sqlite_acts_as_a_replica() {
    let file = crate::sqlite::TempSqliteFile::new();
    let config = json!({"path": file.path(), "apply_as": "replica"});
    let client = |sql: &str| file.sql(sql);
    let mut target = Target::new("sqlite", config, &client).await;
    check_snapshots(&mut target).await;
    check_counter(&mut target, "a", "INTEGER PRIMARY KEY AUTOINCREMENT").await;

    target.sql("CREATE TRIGGER t AFTER INSERT ON parents BEGIN SELECT 1; END");
    check_refusal(&mut target, "drop the triggers", "replica_with_triggers").await;
}

async fn check_user_without_trigger_privilege(server: &MariaDbTestServer) {
    let database = server.database();
    let name = database.sql("SELECT DATABASE()");
    database.sql(&format!(
        "CREATE USER copier IDENTIFIED BY 'copies'; \
         GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER, CREATE TEMPORARY TABLES ON {name}.* TO copier"
    ));
    let url = database.url().replace("root@", "copier:copies@");
    let client = |sql: &str| database.sql(sql);
    let mut target = Target::new("mysql", replica_config(&url), &client).await;
    check_snapshots(&mut target).await;
    check_cascades(&mut target).await;

    target.sql("CREATE TRIGGER t BEFORE INSERT ON parents FOR EACH ROW SET NEW.n = 1");
    target.reopen().await;
    let rows = batch(target.next_seq, [change("parents", SNAPSHOT, 8, 0)]);
    let error = target.sink.write(&rows).await.unwrap_err();
    assert!(error.report().contains("triggers would fire"), "{error:?}");
    assert_eq!(target.sql("SELECT count(*) FROM parents WHERE id = 8"), "0");
}

#[tokio::test]
async fn i12_triggers_are_refused_without_the_trigger_privilege() {
    check_user_without_trigger_privilege(MariaDbTestServer::shared()).await;
}

#[tokio::test]
#[ignore = "long: repeats the scenario with another server"]
async fn i12_triggers_that_mysql_8_4_hides_are_refused() {
    check_user_without_trigger_privilege(&MySqlTestServer::start_with(&[])).await;
}

#[tokio::test]
async fn i12_truncate_spares_a_partition_that_is_the_copy_of_another_table() {
    let database = shared().database();
    database.sql(
        "CREATE TABLE whole (id int PRIMARY KEY, n int) PARTITION BY RANGE (id); \
         CREATE TABLE low PARTITION OF whole FOR VALUES FROM (0) TO (3); \
         CREATE TABLE high PARTITION OF whole DEFAULT",
    );
    let client = |sql: &str| database.sql(sql);
    let mut target = Target::new("postgres", replica_config(&database.url()), &client).await;
    target.write(&[change("whole", SNAPSHOT, 4, 0)]).await;
    target.write(&[change("low", SNAPSHOT, 1, 0)]).await;

    target.try_write(&[truncate("whole")]).await;
    let notices = target.sink.take_notices();
    assert!(
        notices
            .iter()
            .any(|notice| notice.kind == TableNoticeKind::Diverged),
        "{notices:?}"
    );
    assert_eq!(target.sql("SELECT id FROM low"), "1");

    target.sql("ALTER TABLE whole DETACH PARTITION low");
    target.write(&[truncate("whole")]).await;
    assert_eq!(target.sql("SELECT count(*) FROM whole"), "0");
}
