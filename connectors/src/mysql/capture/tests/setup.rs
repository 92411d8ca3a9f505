//! What is said before a capture runs.

use hermod_sdk::{ErrorKind, Policy, Weight};
use serde_json::json;

use super::{MariaDb, Reader, database, factory, payload};

#[tokio::test]
async fn all_that_is_missing_is_said_at_once_with_what_mends_it() {
    let server = MariaDb::start_with(&[
        ("binlog-format", "MIXED"),
        ("binlog-row-image", "MINIMAL"),
        ("binlog-row-metadata", "MINIMAL"),
    ]);
    server.sql("CREATE TABLE t (id int PRIMARY KEY); CREATE USER 'weak'@'%'; GRANT SELECT ON test.* TO 'weak'@'%'");
    let factory = factory(&server, "test", &json!({"user": "weak"}));
    let findings = factory.check().await.unwrap();
    let mends: Vec<_> = findings
        .iter()
        .filter_map(|finding| finding.mend.as_deref())
        .collect();
    let wanted = [
        "SET GLOBAL binlog_format = 'ROW'",
        "SET GLOBAL binlog_row_image = 'FULL'",
        "SET GLOBAL binlog_row_metadata = 'FULL'",
        "GRANT REPLICATION SLAVE ON *.* TO 'weak'@'%'",
        "GRANT REPLICATION CLIENT ON *.* TO 'weak'@'%'",
    ];
    assert_eq!(mends, wanted);
    assert!(
        findings
            .iter()
            .all(|finding| finding.weight == Weight::Fault)
    );
    for mend in wanted {
        server.sql(mend);
    }
    let left = factory.check().await.unwrap();
    assert_eq!(left, [], "what is mended is not said again");
}

#[tokio::test]
async fn a_server_whose_log_lacks_columns_is_refused_before_the_start() {
    let server = MariaDb::start_with(&[("binlog-row-image", "NOBLOB")]);
    let factory = factory(&server, "test", &json!({}));
    let error = Reader::try_open(&factory, None).await.err().unwrap();
    assert_eq!(error.mend(), Some("SET GLOBAL binlog_row_image = 'FULL'"));
    assert_eq!(error.kind().policy(), Policy::Pause);
    server.sql(error.mend().unwrap());
    Reader::open(&factory, None).await.close().await;
}

#[tokio::test]
async fn each_right_that_is_missing_has_its_grant() {
    let server = MariaDb::start_with(&[]);
    server.sql(
        "CREATE DATABASE a_b; CREATE TABLE a_b.t (id int PRIMARY KEY); CREATE TABLE a_b.keyless (id int); \
         CREATE TABLE a_b.closed (id int PRIMARY KEY, v int); CREATE TABLE test.keyless (id int); CREATE USER 'weak'@'%'; \
         GRANT SELECT ON test.* TO 'weak'@'%'; GRANT SELECT ON a_b.t TO 'weak'@'%'; \
         GRANT SELECT ON a_b.keyless TO 'weak'@'%'; GRANT SELECT (id), INSERT ON a_b.closed TO 'weak'@'%'; \
         GRANT REPLICATION SLAVE ADMIN ON *.* TO 'weak'@'%'",
    );
    let more = json!({"user": "weak", "tables": ["a_b.*", "test.*"]});
    let factory = factory(&server, "test", &more);
    let mends = async || {
        let findings = factory.check().await.unwrap();
        let mends = findings
            .into_iter()
            .filter(|finding| finding.weight == Weight::Fault);
        mends.filter_map(|finding| finding.mend).collect::<Vec<_>>()
    };
    let wanted = [
        "GRANT REPLICATION SLAVE ON *.* TO 'weak'@'%'",
        "GRANT REPLICATION CLIENT ON *.* TO 'weak'@'%'",
        "GRANT SELECT ON `a_b`.`closed` TO 'weak'@'%'",
    ];
    assert_eq!(mends().await, wanted);
    for mend in wanted {
        server.sql(mend);
    }
    assert_eq!(mends().await, [""; 0]);
    server.sql("INSERT INTO a_b.keyless VALUES (1)");
    let mut reader = Reader::open(&factory, None).await;
    assert_eq!(payload(&reader.read(1).await[0]), r#"{"id":1}"#);
    reader.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_table_that_the_account_does_not_see_is_named() {
    let server = MariaDb::start_with(&[]);
    server.sql(
        "CREATE DATABASE shop; USE shop; CREATE TABLE seen (id int PRIMARY KEY); CREATE TABLE closed (id int PRIMARY KEY); \
         CREATE USER 'weak'@'%'; GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO 'weak'@'%'; \
         GRANT SELECT ON shop.seen TO 'weak'@'%'",
    );
    let tables = ["shop.seen", "shop.closed", "shop.absent", "other.*"];
    let factory = factory(&server, "test", &json!({"user": "weak", "tables": tables}));
    let findings = factory.check().await.unwrap();
    let mends: Vec<_> = findings
        .iter()
        .filter_map(|it| it.mend.as_deref())
        .collect();
    let wanted = [
        "GRANT SELECT ON `shop`.`closed` TO 'weak'@'%'",
        "GRANT SELECT ON `shop`.`absent` TO 'weak'@'%'",
        "GRANT SELECT ON `other`.* TO 'weak'@'%'",
    ];
    assert_eq!(mends, wanted);
    assert!(findings[0].text.contains("`shop`.`closed`"), "{findings:?}");
    // Whoever starts it all the same is told as well.
    let reader = Reader::open(&factory, None).await;
    let warning = loop {
        if let Some(warning) = reader.source.report().warning {
            break warning;
        }
        tokio::task::yield_now().await;
    };
    for name in ["`shop`.`closed`", "`shop`.`absent`", "`other`.*"] {
        assert!(warning.contains(name), "{warning}");
    }
    reader.close().await;
}

#[tokio::test]
async fn tables_are_listed_with_their_columns_and_a_sample_leaves_no_trace() {
    let server = MariaDb::shared();
    let name = database(server);
    server.sql(&format!(
        "CREATE TABLE {name}.parent (id int PRIMARY KEY); \
         CREATE TABLE {name}.child (id int, p int, FOREIGN KEY f (p) REFERENCES {name}.parent (id) ON DELETE CASCADE); \
         INSERT INTO {name}.parent VALUES (1), (2), (3)"
    ));
    let factory = factory(server, &name, &json!({}));
    let found = factory.discover().await.unwrap();
    let parent = found
        .iter()
        .find(|found| found.schema == name && found.name == "parent");
    let parent = parent.unwrap();
    assert_eq!(parent.shape.as_ref().unwrap().key().count(), 1);
    let rows = factory.sample(parent, 2).await.unwrap();
    assert_eq!(
        rows.iter().map(payload).collect::<Vec<_>>(),
        [r#"{"id":1}"#, r#"{"id":2}"#]
    );
    let findings = factory.check().await.unwrap();
    let texts: Vec<_> = findings.iter().map(|finding| &*finding.text).collect();
    assert_eq!(findings.len(), 2, "{texts:?}");
    assert!(
        texts[0].contains("no primary key") && texts[1].contains("foreign key"),
        "{texts:?}"
    );
}

#[tokio::test]
async fn case_mysql4_a_removed_log_is_a_gap_that_names_what_is_missing() {
    let server = MariaDb::start_with(&[]);
    server.sql("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)");
    let factory = factory(&server, "test", &json!({"snapshot": "log"}));
    let mut reader = Reader::open(&factory, None).await;
    reader.read(1).await;
    let position = reader.position.clone();
    reader.close().await;
    server.sql("INSERT INTO t VALUES (2); FLUSH BINARY LOGS; FLUSH BINARY LOGS");
    // The server keeps what a reader may still want, and finds out late that this one is gone.
    while !server.sql("SHOW BINARY LOGS").starts_with("binlog.000003") {
        server.sql("PURGE BINARY LOGS TO 'binlog.000003'; INSERT INTO t SELECT max(id) + 1 FROM t");
    }
    let error = Reader::open(&factory, position).await.failure().await;
    assert!(
        error.is_gap() && error.kind() == ErrorKind::Corrupt,
        "{}",
        error.report()
    );
    let report = error.report();
    assert!(
        report.contains("binlog.000001:") && report.contains("binlog.000003"),
        "{report}"
    );
}

#[tokio::test]
async fn a_log_that_began_anew_is_a_gap_although_its_files_have_the_same_names() {
    let server = MariaDb::start_with(&[]);
    server.sql("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)");
    let factory = factory(&server, "test", &json!({"snapshot": "log"}));
    let mut reader = Reader::open(&factory, None).await;
    reader.read(1).await;
    let position = reader.position.clone();
    reader.close().await;
    // The file's name says when it was begun, to the second.
    let begun = server.sql("SELECT UNIX_TIMESTAMP()");
    while server.sql("SELECT UNIX_TIMESTAMP()") == begun {}
    server.sql("RESET MASTER; CREATE TABLE u (id int PRIMARY KEY)");
    server.sql(&"INSERT INTO t SELECT max(id) + 1 FROM t; ".repeat(9));
    let error = Reader::open(&factory, position).await.failure().await;
    assert!(error.is_gap(), "{}", error.report());
}
