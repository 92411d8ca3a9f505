//! A row that exceeds the size limit is replaced by a marked message without its large values.

use hermod_sdk::internal::{MessageSizeLimit, oversized_bytes};

use super::*;

const LIMIT_BYTES: usize = 200_000;
/// Longer than one frame of the protocol.
const LARGE: &str = "repeat('0123456789', 1700000)";
/// With its default, MariaDB cannot make such a value.
const LONG_PACKETS: (&str, &str) = ("max-allowed-packet", "128M");

async fn open_limited(factory: &WatchedFactory) -> CdcReader {
    let limit = MessageSizeLimit::new(LIMIT_BYTES);
    limit.scope(Box::pin(CdcReader::open(factory, None))).await
}

/// Reads rows, and returns their operations and keys. That of a refused row is followed by `!`.
async fn read_rows(reader: &mut CdcReader, count: usize) -> Vec<String> {
    let mut rows = Vec::new();
    while rows.len() < count {
        for row in reader.read(1).await {
            assert!(row.size() < LIMIT_BYTES, "{} bytes are held", row.size());
            if row.table_event().is_none() {
                let key = String::from_utf8_lossy(row.key.as_deref().unwrap_or(b"-"));
                let mark = oversized_bytes(&row).map_or("", |_| "!");
                rows.push(format!("{} {key}{mark}", row.operation.name()));
            }
        }
    }
    rows
}

#[tokio::test]
async fn i9_neither_snapshots_nor_the_binlog_hold_an_oversized_row() {
    read_oversized_rows(SourceServer::start_with(&[LONG_PACKETS])).await;
}

#[tokio::test]
async fn i9_a_compressed_binlog_does_not_expand_an_oversized_row() {
    read_oversized_rows(SourceServer::start_either(
        &[LONG_PACKETS, ("log-bin-compress", "ON")],
        &[LONG_PACKETS, ("binlog-transaction-compression", "ON")],
    ))
    .await;
}

async fn read_oversized_rows(server: SourceServer) {
    let db = create_database(&server);
    server.run(&format!(
        "USE {db}; CREATE TABLE keyed (body longtext, note varchar(9), id int PRIMARY KEY, unused longblob, a mediumtext, b mediumblob);
         CREATE TABLE keyless (body longtext); CREATE TABLE other (body longtext);
         INSERT INTO keyed (id, body) VALUES (1, {LARGE}), (2, 'small');
         INSERT INTO keyless SELECT body FROM keyed ORDER BY id"
    ));
    let keyed = format!("{db}.keyed");

    let only = json!({"tables": [keyed], "snapshot": "only"});
    let mut reader = open_limited(&factory(&server, &db, &only)).await;
    assert_eq!(
        read_rows(&mut reader, 2).await,
        ["snapshot 1!", "snapshot 2"]
    );

    let changes = json!({
        "tables": [keyed, format!("{db}.keyless")],
        "exclude_columns": [format!("{keyed}.unused")],
    });
    let mut reader = open_limited(&factory(&server, &db, &changes)).await;
    assert_eq!(
        read_rows(&mut reader, 4).await,
        ["snapshot -!", "snapshot -", "snapshot 1!", "snapshot 2"]
    );

    server.run(&format!(
        "USE {db}; INSERT INTO other SELECT body FROM keyed WHERE id = 1;
         INSERT INTO keyed (id, note, body) VALUES (3, 'a', 'small'), (4, NULL, {LARGE});
         INSERT INTO keyed (id, unused) VALUES (5, {LARGE});
         UPDATE keyed SET body = 'small' WHERE id = 4;
         UPDATE keyed SET id = 6, body = 'small' WHERE id = 1;
         DELETE FROM keyed WHERE id = 2;
         INSERT INTO keyed (id, a, b) VALUES (7, repeat('a', 9000000), repeat('b', 9000000))"
    ));
    assert_eq!(
        read_rows(&mut reader, 8).await,
        [
            "create 3",
            "create 4!",
            "create 5",
            "update 4!",
            "delete 1!",
            "create 6",
            "delete 2",
            "create 7!"
        ]
    );
}
