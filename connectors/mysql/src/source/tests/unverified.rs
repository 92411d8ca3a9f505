//! Tables whose copies may have missed or merged changes.

use hermod_sdk::TableNoticeKind;

use super::*;

/// Runs each statement, and checks the tables that are reported as unverified once it has been read.
async fn check_notices(schema: &str, steps: &[(&str, &[&str])]) {
    let server = SourceServer::shared_mariadb();
    let db = create_database(server);
    server.run(&format!(
        "USE {db}; CREATE TABLE marker (id serial); {schema}"
    ));
    let factory = factory(
        server,
        &db,
        &json!({"snapshot": "never", "exclude_tables": ["hidden*"]}),
    );
    let mut reader = CdcReader::open(&factory, None).await;

    for (sql, expected) in steps {
        server.run(&format!("USE {db}; {sql}; INSERT INTO marker VALUES ()"));
        while reader.read(1).await[0].table != "marker" {}

        let notices = reader.source.take_notices();
        let tables: Vec<_> = notices
            .iter()
            .filter(|notice| notice.kind == TableNoticeKind::Unverified)
            .map(|notice| notice.table.split_once('.').unwrap().1)
            .collect();
        assert_eq!(tables, *expected, "{sql}");
    }
    reader.close().await;
}

#[tokio::test]
async fn i12_reports_the_tables_that_a_cascade_may_reach() {
    let schema = "CREATE TABLE hidden (id int PRIMARY KEY, code int UNIQUE, note text);
        CREATE TABLE hidden_child (id int PRIMARY KEY, p int, FOREIGN KEY (p) REFERENCES hidden (id) ON DELETE CASCADE);
        CREATE TABLE nulled (id int PRIMARY KEY, p int, FOREIGN KEY (p) REFERENCES hidden_child (id) ON DELETE SET NULL);
        CREATE TABLE below (id int PRIMARY KEY, p int, FOREIGN KEY (p) REFERENCES nulled (id) ON DELETE CASCADE);
        CREATE TABLE coded (id int PRIMARY KEY, p int, FOREIGN KEY (p) REFERENCES hidden (code) ON UPDATE CASCADE);
        CREATE TABLE later (id int PRIMARY KEY, p int)";
    let steps: &[(&str, &[&str])] = &[
        (
            "INSERT INTO hidden VALUES (1, 1, ''), (2, 2, ''), (3, 3, '')",
            &[],
        ),
        ("UPDATE hidden SET note = 'x'", &[]),
        ("UPDATE hidden SET code = 9 WHERE id = 1", &["coded"]),
        ("DELETE FROM hidden WHERE id = 1", &["nulled"]),
        (
            "ALTER TABLE later ADD FOREIGN KEY (p) REFERENCES hidden (id) ON DELETE CASCADE",
            &[],
        ),
        (
            "SET foreign_key_checks = 0; DELETE FROM hidden WHERE id = 3",
            &[],
        ),
        ("DELETE FROM hidden WHERE id = 2", &["later", "nulled"]),
    ];
    check_notices(schema, steps).await;
}

#[tokio::test]
async fn i12_reports_an_ambiguous_enum_key() {
    let steps: &[(&str, &[&str])] = &[
        ("INSERT INTO t VALUES ('a')", &[]),
        ("INSERT IGNORE INTO t VALUES (''), ('invalid')", &["t"]),
    ];
    check_notices("CREATE TABLE t (id enum('a', '') PRIMARY KEY)", steps).await;
}
