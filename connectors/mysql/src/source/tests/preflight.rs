//! Preflight checks, discovery, and errors at startup.

use hermod_sdk::{ErrorKind, ErrorPolicy, FindingSeverity};
use hermod_testkit::{wait_for, wait_for_async};
use serde_json::json;

use super::{CdcReader, SourceServer, create_database, factory, payload};

#[tokio::test]
async fn check_reports_all_problems_with_their_fixes() {
    let server = SourceServer::start_with(&[
        ("binlog-format", "MIXED"),
        ("binlog-row-image", "MINIMAL"),
        ("binlog-row-metadata", "MINIMAL"),
    ]);
    server.sql("CREATE TABLE t (id int PRIMARY KEY); CREATE USER 'weak'@'%'; GRANT SELECT ON test.* TO 'weak'@'%'");
    let factory = factory(&server, "test", &json!({"user": "weak"}));
    let findings = factory.check().await.unwrap();
    let fixes: Vec<_> = findings
        .iter()
        .filter_map(|finding| finding.mend.as_deref())
        .collect();
    let expected = [
        "SET GLOBAL binlog_format = 'ROW'",
        "SET GLOBAL binlog_row_image = 'FULL'",
        "SET GLOBAL binlog_row_metadata = 'FULL'",
        "GRANT REPLICATION SLAVE ON *.* TO 'weak'@'%'",
        "GRANT REPLICATION CLIENT ON *.* TO 'weak'@'%'",
    ];
    assert_eq!(fixes, expected);
    assert!(
        findings
            .iter()
            .all(|finding| finding.weight == FindingSeverity::Fault)
    );
    for fix in expected {
        server.sql(fix);
    }
    let remaining = factory.check().await.unwrap();
    assert_eq!(remaining, [], "fixed problems are not reported again");
}

#[tokio::test]
async fn open_fails_when_row_image_is_not_full() {
    let server = SourceServer::start_with(&[("binlog-row-image", "NOBLOB")]);
    let factory = factory(&server, "test", &json!({}));
    let error = CdcReader::try_open(&factory, None).await.err().unwrap();
    assert_eq!(error.remedy(), Some("SET GLOBAL binlog_row_image = 'FULL'"));
    assert_eq!(error.kind().policy(), ErrorPolicy::Pause);
    server.sql(error.remedy().unwrap());
    CdcReader::open(&factory, None).await.close().await;
}

#[tokio::test]
async fn each_missing_privilege_has_grant_statement() {
    let server = SourceServer::start_with(&[]);
    server.sql(
        "CREATE DATABASE a_b; CREATE TABLE a_b.t (id int PRIMARY KEY); CREATE TABLE a_b.keyless (id int); \
         CREATE TABLE a_b.closed (id int PRIMARY KEY, v int); CREATE TABLE test.keyless (id int); CREATE USER 'weak'@'%'; \
         GRANT SELECT ON test.* TO 'weak'@'%'; GRANT SELECT ON a_b.t TO 'weak'@'%'; \
         GRANT SELECT ON a_b.keyless TO 'weak'@'%'; GRANT SELECT (id), INSERT ON a_b.closed TO 'weak'@'%'",
    );
    let similar = server.dialect("REPLICATION SLAVE ADMIN", "REPLICATION_SLAVE_ADMIN");
    server.sql(&format!("GRANT {similar} ON *.* TO 'weak'@'%'"));
    let overrides = json!({"user": "weak", "tables": ["a_b.*", "test.*"]});
    let factory = factory(&server, "test", &overrides);
    let fixes = async || {
        let findings = factory.check().await.unwrap();
        let fixes = findings
            .into_iter()
            .filter(|finding| finding.weight == FindingSeverity::Fault);
        fixes.filter_map(|finding| finding.mend).collect::<Vec<_>>()
    };
    let expected = [
        "GRANT REPLICATION SLAVE ON *.* TO 'weak'@'%'",
        "GRANT REPLICATION CLIENT ON *.* TO 'weak'@'%'",
        "GRANT SELECT ON `a_b`.`closed` TO 'weak'@'%'",
    ];
    assert_eq!(fixes().await, expected);
    for fix in expected {
        server.sql(fix);
    }
    assert_eq!(fixes().await, [""; 0]);
    server.sql("INSERT INTO a_b.keyless VALUES (1)");
    let mut reader = CdcReader::open(&factory, None).await;
    assert_eq!(payload(&reader.read(1).await[0]), r#"{"id":1}"#);
    reader.close().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case"]
async fn reports_each_table_that_account_cannot_see() {
    let server = SourceServer::start_with(&[]);
    server.sql(
        "CREATE DATABASE shop; USE shop; CREATE TABLE seen (id int PRIMARY KEY); CREATE TABLE closed (id int PRIMARY KEY); \
         CREATE USER 'weak'@'%'; GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO 'weak'@'%'; \
         GRANT SELECT ON shop.seen TO 'weak'@'%'; GRANT SELECT ON test.* TO 'weak'@'%'",
    );
    let tables = ["shop.seen", "shop.closed", "shop.absent", "other.*"];
    let factory = factory(&server, "test", &json!({"user": "weak", "tables": tables}));
    let findings = factory.check().await.unwrap();
    let fixes: Vec<_> = findings
        .iter()
        .filter_map(|finding| finding.mend.as_deref())
        .collect();
    let expected = [
        "GRANT SELECT ON `shop`.`closed` TO 'weak'@'%'",
        "GRANT SELECT ON `shop`.`absent` TO 'weak'@'%'",
        "GRANT SELECT ON `other`.* TO 'weak'@'%'",
    ];
    assert_eq!(fixes, expected);
    assert!(findings[0].text.contains("`shop`.`closed`"), "{findings:?}");
    // Starting the source anyway reports the same problems as a warning.
    let reader = CdcReader::open(&factory, None).await;
    let warning = wait_for_async("the warning", async || reader.source.report().warning).await;
    for table in ["`shop`.`closed`", "`shop`.`absent`", "`other`.*"] {
        assert!(warning.contains(table), "{warning}");
    }
    reader.close().await;
}

#[tokio::test]
async fn discovery_lists_tables_with_columns_and_sampling_has_no_side_effects() {
    let server = SourceServer::shared();
    let db = create_database(server);
    server.sql(&format!(
        "CREATE TABLE {db}.parent (id int PRIMARY KEY); \
         CREATE TABLE {db}.child (id int, p int, FOREIGN KEY f (p) REFERENCES {db}.parent (id) ON DELETE CASCADE); \
         INSERT INTO {db}.parent VALUES (1), (2), (3)"
    ));
    let factory = factory(server, &db, &json!({}));
    let found = factory.discover().await.unwrap();
    let parent = found
        .iter()
        .find(|found| found.schema == db && found.name == "parent");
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
async fn purged_binlog_is_reported_as_gap_with_missing_range() {
    let server = SourceServer::start_with(&[]);
    server.sql("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)");
    let factory = factory(&server, "test", &json!({"snapshot": "log"}));
    let mut reader = CdcReader::open(&factory, None).await;
    reader.read(1).await;
    let position = reader.position.clone();
    reader.close().await;
    server.sql("INSERT INTO t VALUES (2); FLUSH BINARY LOGS; FLUSH BINARY LOGS");
    // The server keeps files that a reader may still need, and takes a while to notice that this
    // reader is gone.
    while !server.sql("SHOW BINARY LOGS").starts_with("binlog.000003") {
        server.sql("PURGE BINARY LOGS TO 'binlog.000003'; INSERT INTO t SELECT max(id) + 1 FROM t");
    }
    let error = CdcReader::open(&factory, position)
        .await
        .read_until_error()
        .await;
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
#[ignore = "long: a rarer case"]
async fn reset_binlog_is_a_gap_despite_identical_file_names() {
    let server = SourceServer::start_with(&[]);
    server.sql("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)");
    let factory = factory(&server, "test", &json!({"snapshot": "log"}));
    let mut reader = CdcReader::open(&factory, None).await;
    reader.read(1).await;
    let position = reader.position.clone();
    reader.close().await;
    // A binlog file is identified by its creation time, which has a resolution of one second.
    let started = server.sql("SELECT UNIX_TIMESTAMP()");
    wait_for("the next second", || {
        server.sql("SELECT UNIX_TIMESTAMP()") != started
    });
    server.reset_binlog();
    server.sql("CREATE TABLE u (id int PRIMARY KEY)");
    server.sql(&"INSERT INTO t SELECT max(id) + 1 FROM t; ".repeat(9));
    let error = CdcReader::open(&factory, position)
        .await
        .read_until_error()
        .await;
    assert!(error.is_gap(), "{}", error.report());
}
