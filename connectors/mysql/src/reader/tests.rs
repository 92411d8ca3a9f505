//! What the reader's requests cost, and that a user's query stays one statement.

use hermod_connectors_sql::{name::SqlTableName, scan::reader::SqlScanReader as _};
use hermod_testkit::{DelayingProxy, MariaDbTestServer, ScopedTestDatabase};

use super::{scan::MysqlScanReader, *};

const TABLE: &str = "CREATE TABLE t (id int PRIMARY KEY, note varchar(9)); INSERT INTO t VALUES (1, 'a;'), (2, 'b')";

async fn connect(
    database: &ScopedTestDatabase<'_, MariaDbTestServer>,
) -> (MysqlReader, DelayingProxy) {
    let proxy = DelayingProxy::to(MariaDbTestServer::shared().port(), Duration::ZERO);
    let config = SqlReaderConfig {
        connection_string: None,
        path: None,
        host: Some("127.0.0.1".to_owned()),
        port: Some(proxy.port()),
        user: Some("root".to_owned()),
        password: None,
        identity: None,
        dbname: Some(database.name().to_owned()),
        sslmode: Some(PostgresTlsMode::Disable),
        sslrootcert: None,
        tls: None,
        proxy: None,
        timeout_ms: 60_000,
        connect_timeout_ms: 60_000,
    };
    (MysqlReader::connect(&config).await.unwrap(), proxy)
}

fn table(name: &str) -> SqlQueryOrigin {
    SqlQueryOrigin::Table(SqlTableName {
        schema: None,
        table: name.to_owned(),
    })
}

async fn count_rows(
    reader: &mut MysqlReader,
    description: &SqlResultDescription,
    sql: &str,
    values: Vec<SqlCursorValue>,
) -> Result<usize, ConnectorError> {
    let mut rows = SqlRowEncoder::new(description, Vec::new(), Vec::new(), false);
    let sql = sql.to_owned();
    reader.read(&BoundSelect { sql, values }, &mut rows).await?;
    Ok(rows.take().0.len())
}

#[tokio::test]
async fn table_is_described_in_one_round_trip() {
    let database = MariaDbTestServer::shared().database();
    database.sql(TABLE);
    database.sql("CREATE TABLE hidden (a int, b int INVISIBLE)");
    let (reader, proxy) = connect(&database).await;
    let mut scan = MysqlScanReader::new(reader);

    for (name, columns, round_trips) in [
        ("t", Some(2), 1),
        ("missing", None, 1),
        ("hidden", Some(2), 2),
    ] {
        let before = proxy.round_trips();
        let description = scan.describe(&table(name)).await.unwrap();
        assert_eq!(description.map(|it| it.columns.len()), columns, "{name}");
        assert_eq!(proxy.round_trips() - before, round_trips, "{name}");
    }
}

#[tokio::test]
async fn statement_with_bound_values_takes_one_round_trip() {
    let database = MariaDbTestServer::shared().database();
    database.sql(TABLE);
    let (mut reader, proxy) = connect(&database).await;
    let description = reader.describe(&table("t")).await.unwrap();
    let values = vec![SqlCursorValue::Text("a;".to_owned())];

    let before = proxy.round_trips();
    let count = count_rows(
        &mut reader,
        &description,
        "SELECT * FROM t WHERE note = ?",
        values,
    )
    .await;

    assert_eq!(count.unwrap(), 1);
    assert_eq!(proxy.round_trips() - before, 1);
}

#[tokio::test]
async fn query_may_contain_a_semicolon_but_no_second_statement() {
    let database = MariaDbTestServer::shared().database();
    database.sql(TABLE);
    let (mut reader, _proxy) = connect(&database).await;
    let description = reader.describe(&table("t")).await.unwrap();

    let commented = "SELECT * FROM t -- it's one; not two\n WHERE note = 'a;'";
    let count = count_rows(&mut reader, &description, commented, Vec::new()).await;
    assert_eq!(count.unwrap(), 1);

    let two = "SELECT * FROM t; SELECT * FROM t";
    let read = count_rows(&mut reader, &description, two, Vec::new()).await;
    let described = reader
        .describe(&SqlQueryOrigin::Query(two.to_owned()))
        .await;
    for error in [read.unwrap_err(), described.unwrap_err()] {
        assert!(
            error.report().contains("a single valid SELECT"),
            "{error:?}"
        );
    }
}
