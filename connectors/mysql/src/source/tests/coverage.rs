//! Nothing is left out or let through without the user being told.

use super::*;

fn not_captured(reader: &CdcReader) -> Vec<String> {
    let tables = reader.source.report().tables.into_iter();
    tables.filter_map(|table| table.not_captured).collect()
}

#[tokio::test]
async fn misspelled_exclusion_holds_back_only_its_table() {
    const USERS: &str = "CREATE TABLE accounts (id int PRIMARY KEY, password text); INSERT INTO accounts VALUES (1, 'secret')";
    let server = SourceServer::shared();
    for exists_at_start in [true, false] {
        let db = create_database(server);
        server.run(&format!(
            "USE {db}; CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)"
        ));
        if exists_at_start {
            server.run(&format!("USE {db}; {USERS}"));
        }
        let misspelled = factory(
            server,
            &db,
            &json!({"exclude_columns": ["accounts.pasword"]}),
        );
        let mut reader = CdcReader::open(&misspelled, None).await;
        assert_eq!(reader.read(1).await[0].table, "t");

        if !exists_at_start {
            server.run(&format!("USE {db}; {USERS}"));
            while let Ok(messages) = reader.batch(LIMIT).await {
                assert!(messages.iter().all(|it| it.table == "t"), "{messages:?}");
            }
            reader = CdcReader::open(&misspelled, reader.position.clone()).await;
        }
        server.run(&format!(
            "USE {db}; UPDATE accounts SET password = 'other'; INSERT INTO t VALUES (2)"
        ));
        assert_eq!(reader.read(1).await[0].table, "t");
        assert!(not_captured(&reader)[0].contains("did you mean `password`"));

        let corrected = factory(
            server,
            &db,
            &json!({"exclude_columns": ["accounts.password"]}),
        );
        reader = CdcReader::open(&corrected, reader.position.clone()).await;
        let row = loop {
            let message = reader.read(1).await.remove(0);
            if message.table == "accounts" && message.table_event().is_none() {
                break message;
            }
        };
        assert_eq!(payload(&row), r#"{"id":1}"#);
        reader.close().await;
    }
}

#[tokio::test]
async fn i12_refuses_what_the_binlog_will_not_contain() {
    let server = SourceServer::start_mariadb(&[
        ("binlog-ignore-db", "scratch"),
        ("log-slave-updates", "OFF"),
    ]);
    let db = create_database(&server);
    server.run(&format!(
        "CREATE DATABASE scratch; CREATE TABLE scratch.t (id int PRIMARY KEY); CREATE TABLE {db}.t (id int PRIMARY KEY)"
    ));

    let ignored = factory(&server, &db, &json!({"tables": ["scratch.t"]}));
    let error = CdcReader::try_open(&ignored, None).await.err().unwrap();
    assert!(error.report().contains("binlog-ignore-db"), "{error}");

    let both = factory(&server, &db, &json!({"tables": ["*.t"]}));
    let reader = CdcReader::open(&both, None).await;
    assert_eq!(not_captured(&reader).len(), 1);
    reader.close().await;

    // Only the applier is started, which connects to nothing.
    server.run("CHANGE MASTER TO MASTER_HOST = '127.0.0.1'; START SLAVE SQL_THREAD");
    let error = CdcReader::try_open(&both, None).await.err().unwrap();
    assert!(error.report().contains("log_slave_updates"), "{error}");
}

#[tokio::test]
async fn mariadb_sequence_is_not_captured_as_a_table() {
    let server = SourceServer::shared_mariadb();
    let db = create_database(server);
    server.run(&format!(
        "USE {db}; CREATE SEQUENCE ids NOCACHE; CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (0)"
    ));
    let factory = factory(server, &db, &json!({}));
    let mut reader = CdcReader::open(&factory, None).await;
    reader.read(1).await;

    server.run(&format!("USE {db}; INSERT INTO t VALUES (NEXTVAL(ids))"));
    assert_eq!(reader.read(1).await[0].table, "t");
    reader.close().await;
}

#[tokio::test]
async fn mariadb_sequence_is_read_for_a_cutover() {
    let server = SourceServer::shared_mariadb();
    let db = create_database(server);
    server.run(&format!(
        "USE {db}; CREATE SEQUENCE ids NOCACHE; CREATE TABLE t (id int PRIMARY KEY); DO NEXTVAL(ids)"
    ));

    let config = json!({"connection_string": server.root_url(), "tables": [format!("{db}.t")]});
    let config: crate::source::MysqlCdcConfig = serde_json::from_value(config).unwrap();
    let sequences = crate::source::cutover::sequences(&config).await.unwrap();
    assert_eq!((&*sequences[0].name, sequences[0].next), ("ids", 2));
}
