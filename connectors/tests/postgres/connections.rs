//! Server selection, session settings and connection errors.

use std::fs;

use hermod_connectors::{
    PostgresColumn, PostgresDataType, PostgresOperationMode, PostgresOptions, PostgresSink,
    PostgresSinkConfig, PostgresSslMode, PostgresTable,
};
use hermod_sdk::{ConnectorError, ErrorKind, Secret, SinkConnector as _, SinkWriteResult};
use hermod_testkit::{PostgresTestServer, free_port};
use serde_json::{Value, json};

use super::{batch, context, create_schema, factory, message, open, open_as, shared, write};

async fn probe_error(connection: &str) -> ConnectorError {
    let config = json!({"connection_string": connection, "table": "t"});
    factory(&config).probe().await.expect_err(connection)
}

#[tokio::test]
async fn uses_first_writable_server() {
    let schema = create_schema();
    let read_only = PostgresTestServer::start_with(&[("default_transaction_read_only", "on")]);
    let (closed_port, writable_port) = (free_port(), shared().port());
    let read_only_url = format!(
        "postgres://postgres@127.0.0.1:{}/postgres",
        read_only.port()
    );
    let error = probe_error(&read_only_url).await;
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    assert!(
        error.report().contains("is read-only"),
        "{}",
        error.report()
    );

    for session_attrs in ["any", "read-write", "primary"] {
        let connection = format!(
            "postgresql://postgres@127.0.0.1:{closed_port},127.0.0.1:{},127.0.0.1:{writable_port}/postgres?target_session_attrs={session_attrs}",
            read_only.port()
        );
        let config = json!({"connection_string": connection, "table": format!("{schema}.{}", session_attrs.replace('-', "_"))});
        let mut cx = context(1);
        cx.sink = session_attrs.into();
        let mut sink = factory(&config).open(cx).await.unwrap();
        assert_eq!(
            sink.write(&batch(1, [message("a", "1")])).await.unwrap(),
            SinkWriteResult::All
        );
    }
    let no_writable_host = format!(
        "host=127.0.0.1,127.0.0.1 port={closed_port},{} user=postgres",
        read_only.port()
    );
    let report = probe_error(&no_writable_host).await.report();
    assert!(
        report.contains("Check that the server is running") && report.contains("is read-only"),
        "{report}"
    );
}

#[tokio::test]
async fn distinguishes_wrong_password_from_missing_table() {
    let server = PostgresTestServer::start();
    let rules = server.data_dir().join("pg_hba.conf");
    let existing_rules = fs::read_to_string(&rules).unwrap();
    fs::write(
        &rules,
        format!("host all joe all scram-sha-256\n{existing_rules}"),
    )
    .unwrap();
    server.psql("CREATE ROLE joe LOGIN PASSWORD 'right'; SELECT pg_reload_conf()");
    let address = format!("127.0.0.1:{}", server.port());
    for (connection, name, expected) in [
        (format!("joe:wrong@{address}"), "auth", "28P01"),
        // The errors of several hosts are combined into a new one.
        (format!("joe:wrong@{address},{address}"), "auth", "28P01"),
        (
            format!("joe:right@{address}"),
            "misconfigured",
            "does not exist",
        ),
    ] {
        let url = format!("postgres://{connection}/postgres");
        let config = json!({"connection_string": url, "table": "t", "create_table": false});
        let error = factory(&config).probe().await.unwrap_err();
        let report = error.report();
        assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED, "{report}");
        assert_eq!(error.kind_name(), name, "{report}");
        assert!(report.contains(expected), "{report}");
    }
}

#[tokio::test]
async fn reports_wrong_address_or_password_with_hint() {
    let server = PostgresTestServer::start();
    server.psql("CREATE ROLE joe LOGIN PASSWORD 'right'");
    let rules = server.data_dir().join("pg_hba.conf");
    let existing_rules = fs::read_to_string(&rules).unwrap();
    fs::write(
        &rules,
        format!("host all joe all scram-sha-256\nhost all ann all reject\n{existing_rules}"),
    )
    .unwrap();
    server.psql("CREATE ROLE ann LOGIN; SELECT pg_reload_conf()");
    let address = format!("127.0.0.1:{}", server.port());
    let closed_port = free_port();
    for (connection, kind, expected) in [
        (
            format!("postgres://joe:hunter2@{address}/postgres"),
            ErrorKind::ACTION_REQUIRED,
            "check `user` and `password`",
        ),
        (
            format!("postgres://joe@{address}/postgres"),
            ErrorKind::ACTION_REQUIRED,
            "check `user` and `password`",
        ),
        (
            format!("postgres://ann@{address}/postgres"),
            ErrorKind::ACTION_REQUIRED,
            "`pg_hba.conf`",
        ),
        (
            format!("postgres://postgres@{address}/shop"),
            ErrorKind::ACTION_REQUIRED,
            "create the database",
        ),
        (
            format!("postgres://postgres@127.0.0.1:{closed_port}/x"),
            ErrorKind::Unavailable,
            "Check that the server is running",
        ),
    ] {
        let error = probe_error(&connection).await;
        let report = error.report();
        assert_eq!(error.kind(), kind, "{report}");
        assert!(
            report.contains(expected) && !report.contains("hunter2"),
            "{report}"
        );
    }
    // Invalid connection strings are rejected before connecting.
    let entry = hermod_connectors::sink("postgres").unwrap();
    for (connection, expected) in [
        ("hunter2", "neither a URL"),
        ("mysql://u:hunter2@h/d", "`postgresql://`"),
        ("postgres://u:hunter2@h/d?service=x", "`service`"),
        ("postgres://u:hunter2@h/d?sslmode=full", "`verify-full`"),
    ] {
        let config = json!({"connection_string": connection, "table": "t"});
        let problems = entry.configure(&config).err().expect(connection);
        let problems = problems.to_string();
        assert!(
            problems.contains(expected) && !problems.contains("hunter2"),
            "{problems}"
        );
    }
    // A password file saved by an editor, with a BOM and CRLF.
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(file.path(), "\u{feff}right\r\n").unwrap();
    let config: Value = json!({
        "host": "127.0.0.1", "port": server.port(), "user": "joe", "dbname": "postgres", "table": "t",
        "password": format!("${{file:{}}}", file.path().display()),
    });
    factory(&config).probe().await.unwrap();
}

#[tokio::test]
async fn raises_weak_synchronous_commit_and_enables_keepalives() {
    let schema = create_schema();
    for (index, (configured, effective)) in [
        ("off", "on"),
        ("local", "on"),
        ("remote_write", "on"),
        ("on", "on"),
        ("remote_apply", "remote_apply"),
    ]
    .into_iter()
    .enumerate()
    {
        let table = format!("{schema}.t{index}");
        // Column defaults capture the session's settings.
        shared().psql(&format!(
            "CREATE TABLE {table} (id text PRIMARY KEY, data jsonb, how text DEFAULT current_setting('synchronous_commit'), \
             idle text DEFAULT current_setting('tcp_keepalives_idle'), user_timeout text DEFAULT current_setting('tcp_user_timeout'))"
        ));
        let connection = format!(
            "{}?options=-csynchronous_commit%3D{configured}",
            shared().url()
        );
        let mut sink = open(&json!({"connection_string": connection, "table": table})).await;
        let start = 1 + index as u64;
        write(&mut sink, &batch(start, [message("a", "1")])).await;
        let actual = shared().psql(&format!("SELECT how, idle, user_timeout FROM {table}"));
        assert_eq!(actual, format!("{effective}|10|25000"), "{configured}");
    }
}

#[tokio::test]
async fn legacy_config_struct_keeps_its_behavior() {
    let schema = create_schema();
    let table = format!("{schema}.t");
    shared().psql(&format!(
        "CREATE TABLE {table} (id int PRIMARY KEY, n int DEFAULT 5)"
    ));
    let column = |name: &str, is_primary_key| PostgresColumn {
        source_field: name.to_owned(),
        target_column: name.to_owned(),
        is_primary_key,
        data_type: "int".to_owned(),
    };
    let config = PostgresSinkConfig {
        connection_string: Some(Secret::new(shared().url())),
        host: None,
        port: 5432,
        user: None,
        password: None,
        dbname: None,
        sslmode: Some(PostgresSslMode::Disable),
        sslrootcert: None,
        table: table.clone(),
        format: hermod_sdk::OutputFormat::Payload,
        data_type: PostgresDataType::Jsonb,
        create_table: true,
        columns: vec![column("id", true), column("n", false)],
        operation_mode: PostgresOperationMode::Auto,
        application_name: "hermod".to_owned(),
        timeout_ms: 60_000,
        connect_timeout_ms: 10_000,
    };
    let mut options = PostgresOptions::from(config.clone());
    let mut sink: Box<dyn hermod_sdk::Sink> =
        Box::new(PostgresSink::open(config, context(1)).await.unwrap());
    write(&mut sink, &batch(1, [message("x", r#"{"id": 1}"#)])).await;
    sink.close().await.unwrap();

    options.missing = hermod_connectors::PostgresMissing::Default;
    let mut sink: Box<dyn hermod_sdk::Sink> =
        Box::new(PostgresTable::open(options, context(1)).await.unwrap());
    write(&mut sink, &batch(2, [message("x", r#"{"id": 2}"#)])).await;
    assert_eq!(
        shared().psql(&format!("SELECT * FROM {table} ORDER BY id")),
        "1|\n2|5"
    );
}

#[tokio::test]
async fn i5_former_owner_frozen_in_copy_does_not_block_new_owner() {
    let schema = create_schema();
    let table = format!("{schema}.t");
    let config = super::config(shared(), &table, json!({"timeout_ms": 20_000}));
    let mut old_owner = open(&config).await;
    write(&mut old_owner, &batch(1, [message("a", "1")])).await;
    // Run the same statements as a sink in a process that is suspended partway through.
    let frozen = shared().freeze(&format!(
        "BEGIN; SELECT FROM {schema}.hermod_tokens WHERE stream = 'n1/1' FOR UPDATE; \
         INSERT INTO {table} VALUES ('b', '\"frozen\"'); COPY {table} FROM STDIN;"
    ));
    let mut new_owner = open_as(&config, context(2)).await.unwrap();
    let mut next = batch(2, [message("b", "2")]);
    next.token.epoch = 2;
    assert_eq!(new_owner.write(&next).await.unwrap(), SinkWriteResult::All);
    assert_eq!(super::rows(&table), "a=1 b=2");
    drop(frozen);
}
