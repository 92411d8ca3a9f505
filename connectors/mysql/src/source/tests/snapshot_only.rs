//! `snapshot: only`, as an account that has only SELECT.

use std::collections::BTreeMap;

use hermod_testkit::DelayingProxy;

use super::*;

#[tokio::test]
async fn i2_copies_each_row_once_despite_interruptions_and_server_limits() {
    let server = SourceServer::start_with(&[("binlog-format", "STATEMENT")]);
    let db = create_database(&server);
    let values: Vec<_> = (0..1500)
        .map(|n| format!("({n}, 'it''s {}')", n % 7))
        .collect();
    server.run(&format!(
        "USE {db}; CREATE TABLE keyed (n int, name varchar(9), PRIMARY KEY (name, n)); INSERT INTO keyed VALUES {};
         CREATE TABLE keyless AS SELECT name FROM keyed; CREATE TABLE no_rows (n int);
         CREATE TABLE locking (PRIMARY KEY (n)) ENGINE = MyISAM AS SELECT n FROM keyed;
         REVOKE ALL, GRANT OPTION FROM capture; GRANT SELECT ON test.* TO capture; GRANT SELECT ON {db}.* TO capture;
         SET GLOBAL sql_select_limit = 100",
        values.join(", ")
    ));
    let factory = factory(&server, &db, &json!({"snapshot": "only"}));

    let mut copied = BTreeMap::<String, Vec<String>>::new();
    let mut reader = CdcReader::open(&factory, None).await;
    let limit = ReadLimit {
        messages: 600,
        ..LIMIT
    };
    while let ReadOutcome::Batch(batch) = reader.source.read(limit).await.unwrap() {
        for message in &batch.messages {
            let rows = copied.entry(message.table.to_string()).or_default();
            rows.extend(message.table_event().is_none().then(|| payload(message)));
        }
        if !batch.messages.is_empty() {
            reader = CdcReader::open(&factory, Some(batch.position)).await;
        }
    }

    let mut counts = Vec::new();
    for (table, rows) in &mut copied {
        let total = rows.len();
        rows.sort_unstable();
        rows.dedup();
        counts.push((table.as_str(), total, rows.len()));
    }
    assert_eq!(
        counts,
        [
            ("keyed", 1500, 1500),
            ("keyless", 1500, 7),
            ("locking", 1500, 1500),
            ("no_rows", 0, 0)
        ]
    );
}

#[tokio::test]
async fn i12_unreadable_column_must_be_excluded() {
    let server = SourceServer::start_with(&[]);
    let db = create_database(&server);
    server.run(&format!(
        "USE {db}; CREATE TABLE t (id int PRIMARY KEY, secret int);
         REVOKE ALL, GRANT OPTION FROM capture; GRANT SELECT ON test.* TO capture; GRANT SELECT (id) ON t TO capture"
    ));

    let whole = factory(&server, &db, &json!({"snapshot": "only"}));
    let error = CdcReader::try_open(&whole, None).await.err().unwrap();
    assert!(error.report().contains("only some columns"), "{error}");

    let config = json!({"snapshot": "only", "exclude_columns": ["t.secret"]});
    let partial = factory(&server, &db, &config);
    CdcReader::open(&partial, None).await.close().await;
}

#[tokio::test]
async fn small_table_costs_four_round_trips() {
    let server = SourceServer::shared();
    let mut round_trips = Vec::new();
    for tables in [5, 25] {
        let db = create_database(server);
        let statements: Vec<_> = (0..tables)
            .map(|n| {
                format!(
                    "CREATE TABLE {db}.t{n} (id int AUTO_INCREMENT PRIMARY KEY, n int DEFAULT 7, KEY (n)); \
                     INSERT INTO {db}.t{n} () VALUES (), ()"
                )
            })
            .collect();
        server.run(&statements.join("; "));
        let proxy = DelayingProxy::to(server.port(), Duration::ZERO);
        let config = json!({
            "connection_string": format!("mysql://capture@127.0.0.1:{}/{db}", proxy.port()),
            "sslmode": "disable",
            "snapshot": "only",
            "copy": ["indexes", "defaults", "sequences"],
        });

        let mut reader = CdcReader::open(&factory(server, &db, &config), None).await;
        while let ReadOutcome::Batch(_) = reader.source.read(LIMIT).await.unwrap() {}
        round_trips.push(proxy.round_trips());
    }

    // On a busy machine, a table may take long enough to be checked for waiting DDL.
    assert!(round_trips[1] - round_trips[0] < 20 * 5, "{round_trips:?}");
}
