use bytes::Bytes;
use futures_util::SinkExt as _;
use hermod_testkit::{PgBouncerTestServer, PostgresTestServer};
use tokio_postgres::{NoTls, error::SqlState};

use super::*;
use crate::{PostgresOptions, client::spawn_connection};

async fn open(url: &str) -> Result<PgClientHandle, ConnectorError> {
    let config = serde_json::json!({"connection_string": url});
    let options: PostgresOptions = serde_json::from_value(config).unwrap();
    crate::client::connect(
        &PgConnectSettings::resolve(&options.connection_fields())?,
        77_000,
    )
    .await
}

async fn value(client: &Client, sql: &str) -> String {
    first_column(client.simple_query(sql).await.unwrap()).join(" ")
}

#[tokio::test]
async fn i11_nothing_outlives_its_transaction() {
    const STATE: &str = "SELECT pg_backend_pid(); SELECT name FROM pg_prepared_statements; \
                         SELECT name || '=' || setting FROM pg_settings";

    let server = PostgresTestServer::shared();
    let database = server.database();
    database.sql(&format!(
        "CREATE TYPE mood AS ENUM ('fine'); CREATE TABLE t (n int, m mood); \
         ALTER DATABASE {0} SET lock_timeout = '7s'; ALTER DATABASE {0} SET TimeZone = 'Asia/Tokyo'",
        database.name()
    ));
    let pooler = PgBouncerTestServer::start(server, &["default_pool_size = 1"]);
    let url = pooler.url(database.name());
    let (application, connection) =
        tokio_postgres::connect(&format!("{url}?application_name=shop"), NoTls)
            .await
            .unwrap();
    let _task = spawn_connection(connection);
    let before = value(&application, STATE).await;

    let (mut client, _tasks) = open(&url).await.unwrap();
    let show = "SELECT concat_ws(' ', current_setting('statement_timeout'), current_setting('lock_timeout'), \
                current_setting('TimeZone')), NULL::mood";
    let statement = client.prepare(show).await.unwrap();
    assert_eq!(value(&client, show).await, "77s 0 UTC");
    assert_eq!(
        client
            .query_one(&statement, &[])
            .await
            .unwrap()
            .get::<_, &str>(0),
        "77s 0 UTC"
    );

    for (row, is_valid) in [("x\tfine\n", false), ("1\tfine\n", true)] {
        let transaction = client.transaction().await.unwrap();
        assert_eq!(value(transaction.client(), show).await, "77s 0 UTC");
        let mut copy = Box::pin(transaction.copy_in("COPY t FROM STDIN").await.unwrap());
        copy.send(Bytes::from(row.repeat(100_000))).await.unwrap();
        assert_eq!(copy.as_mut().finish().await.is_ok(), is_valid);
        transaction.commit().await.unwrap();
    }

    assert_eq!(
        client.query("SELECT n FROM t", &[]).await.unwrap().len(),
        100_000
    );
    assert_eq!(value(&application, STATE).await, before);
}

#[tokio::test]
async fn i3_statement_fails_if_its_commit_does() {
    let server = PostgresTestServer::shared();
    let database = server.database();
    database.sql("CREATE TABLE t (n int UNIQUE DEFERRABLE INITIALLY DEFERRED)");
    let pooler = PgBouncerTestServer::start(server, &[]);
    let (client, _tasks) = open(&pooler.url(database.name())).await.unwrap();

    let insert = "INSERT INTO t VALUES (1), ($1)";
    let error = client.execute(insert, &[&1]).await.unwrap_err();
    assert_eq!(error.code(), Some(&SqlState::UNIQUE_VIOLATION));
    assert_eq!(client.execute(insert, &[&2]).await.unwrap(), 2);
}

#[tokio::test]
async fn only_direct_connections_keep_prepared_statements() {
    let server = PostgresTestServer::shared();
    // This pooler logs in just as the client would.
    let alias = format!(
        "alike = host=127.0.0.1 port={} dbname=postgres application_name=hermod",
        server.port()
    );
    let pooler = PgBouncerTestServer::start(server, &["[databases]", &alias]);

    for (url, expected) in [
        (server.url(), "1"),
        (
            format!("{}?application_name=herm%C3%B3d", server.url()),
            "1",
        ),
        (pooler.url("alike"), "0"),
    ] {
        let (client, _tasks) = open(&url).await.unwrap();
        let _statement = client.prepare("SELECT 1").await.unwrap();
        assert_eq!(
            value(&client, "SELECT count(*) FROM pg_prepared_statements").await,
            expected,
            "{url}"
        );
    }
}

#[tokio::test]
async fn refuses_a_pooler_that_cannot_work() {
    for (setting, parameters, expected) in [
        ("pool_mode = statement", "", "statement mode"),
        (
            "ignore_startup_parameters = options",
            "?options=-csearch_path%3Dother",
            "ignores `search_path`",
        ),
    ] {
        let pooler = PgBouncerTestServer::start(PostgresTestServer::shared(), &[setting]);
        let error = open(&(pooler.url("postgres") + parameters))
            .await
            .err()
            .unwrap();
        assert!(error.report().contains(expected), "{}", error.report());
        assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED);
    }
}
