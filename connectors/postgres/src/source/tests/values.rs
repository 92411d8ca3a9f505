//! Values of every type, from the snapshot and from the stream.

use super::*;

const COLUMNS: &str = "id int PRIMARY KEY, num numeric, money numeric(12,2), real real, double double precision, big bigint, \
    flag boolean, bytes bytea, day date, at timestamp, instant timestamptz, clock time, zoned timetz, length interval, \
    plain json, binary_json jsonb, uid uuid, numbers int[], texts text[], span int4range, mood mood, amount amount, \
    padded char(5), address inet, twice int GENERATED ALWAYS AS (id * 2) STORED, amounts amount[], bits bit(3)";

const ROWS: &str = "(1, 'NaN', 12.50, 'Infinity', 0.1, 9223372036854775807, true, '\\x00ff', '0044-03-15 BC', \
    '0001-01-01 00:00:00', 'infinity', '24:00:00', '10:00:00+05:30', '1 year 2 months 3 days 04:05:06.7', \
    '{\"a\": 1,  \"a\":2}', '{\"b\": 12345678901234567890.10}', 'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11', '{{1,2},{3,NULL}}', \
    '{a,NULL,\"\",\"x\\\\y\",\"q\\\"\"}', '[1,5)', 'happy', 7.5, 'ab', '10.0.0.1', DEFAULT, '{1.5,2}', B'101'), \
    (2, '0.1000', -0.01, '-0', 1e300, -9223372036854775808, false, '', 'infinity', '294276-12-31 23:59:59.999999', \
    '2026-12-20 10:00:00.25+02', '00:00:00.000001', '23:59:59-08', '-1 day', 'null', 'null', NULL, '[0:1]={1,2}', '{}', 'empty', \
    NULL, NULL, NULL, NULL, DEFAULT, NULL, NULL), \
    (3, 123456789012345678901234567890.123456789012345678901234567890, NULL, 1.1, 'NaN', 0, NULL, NULL, '2026-12-20', \
    '9999-12-31 23:59:59', '0001-01-01 00:00:00+00', '12:30', '12:30+00', '0', '\"tab\\tend\"', '[]', NULL, NULL, \
    E'{\"line\\nbreak\"}', NULL, NULL, NULL, '', NULL, DEFAULT, NULL, NULL)";

#[tokio::test(flavor = "multi_thread")]
async fn snapshot_and_stream_encode_every_value_identically_and_exactly() {
    let mut fixture = CdcFixture::new(shared(), &["t"], "");
    fixture.run(&format!(
        "CREATE TYPE mood AS ENUM ('sad', 'happy'); CREATE DOMAIN amount AS numeric(10,1); CREATE TABLE t ({COLUMNS}); \
         INSERT INTO t VALUES {ROWS}"
    ));
    let mut source = fixture.open(None).await.unwrap();
    let (snapshotted, _) = read(&mut source, 3).await;
    source.close().await.unwrap();
    fixture.config.slot_name = Some(format!("{}_stream", fixture.name));
    let mut source = fixture.open_without_snapshot().await;
    fixture.run(&format!("TRUNCATE t; INSERT INTO t VALUES {ROWS}"));
    let (streamed, _) = read(&mut source, 4).await;
    source.close().await.unwrap();
    for (snapshotted, streamed) in snapshotted.iter().zip(&streamed[1..]) {
        assert_eq!(payload(snapshotted), payload(streamed));
        assert_eq!(snapshotted.key, streamed.key);
        assert_eq!(snapshotted.row().unwrap(), streamed.row().unwrap());
    }
    assert_eq!(
        payload(&snapshotted[0]),
        concat!(
            r#"{"id":1,"num":"NaN","money":12.50,"real":"Infinity","double":0.1,"big":9223372036854775807,"flag":true,"#,
            r#""bytes":"AP8=","day":"0044-03-15 BC","at":"0001-01-01T00:00:00","instant":"infinity","clock":"24:00:00","#,
            r#""zoned":"10:00:00+05:30","length":"1 year 2 mons 3 days 04:05:06.7","plain":{"a": 1,  "a":2},"#,
            r#""binary_json":{"b": 12345678901234567890.10},"uid":"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11","#,
            r#""numbers":[[1,2],[3,null]],"texts":["a",null,"","x\\y","q\""],"span":"[1,5)","mood":"happy","amount":7.5,"#,
            r#""padded":"ab   ","address":"10.0.0.1","twice":2,"amounts":[1.5,2.0],"bits":"101"}"#
        )
    );
    assert_eq!(
        payload(&snapshotted[1]),
        concat!(
            r#"{"id":2,"num":0.1000,"money":-0.01,"real":-0,"double":1e+300,"big":-9223372036854775808,"flag":false,"#,
            r#""bytes":"","day":"infinity","at":"294276-12-31 23:59:59.999999","instant":"2026-12-20T08:00:00.25Z","#,
            r#""clock":"00:00:00.000001","zoned":"23:59:59-08:00","length":"-1 days","plain":null,"binary_json":null,"#,
            r#""uid":null,"numbers":"[0:1]={1,2}","texts":[],"span":"empty","mood":null,"amount":null,"padded":null,"#,
            r#""address":null,"twice":4,"amounts":null,"bits":null}"#
        )
    );
    let nulls = snapshotted[1].row().unwrap().json_nulls();
    let schema = snapshotted[1].row().unwrap().shape();
    let names: Vec<_> = nulls
        .iter()
        .map(|index| &*schema.columns()[usize::from(*index)].name)
        .collect();
    assert_eq!(names, ["plain", "binary_json"]);
    let column = |name: &str| serde_json::to_value(schema.column(name).unwrap()).unwrap();
    assert_eq!(
        column("money"),
        serde_json::json!({"name": "money", "kind": "decimal", "nullable": true, "size": 12, "scale": 2, "native": "numeric(12,2)"})
    );
    assert_eq!(column("id")["key"], true);
    assert_eq!(column("amounts")["list"], true);
    assert_eq!(column("padded")["native"], "character(5)");
}

#[tokio::test(flavor = "multi_thread")]
async fn resolves_type_created_in_same_transaction() {
    let mut fixture = CdcFixture::new(shared(), &["t"], "CREATE TABLE t (id int PRIMARY KEY)");
    let mut source = fixture.open_without_snapshot().await;
    fixture.run(
        "CREATE TYPE fresh AS ENUM ('new'); ALTER TABLE t ADD state fresh, ADD states fresh[]; \
         INSERT INTO t VALUES (1, 'new', '{new}')",
    );
    // The first message announces the columns.
    let (rows, _) = read(&mut source, 2).await;
    assert_eq!(
        payload(&rows[1]),
        r#"{"id":1,"state":"new","states":["new"]}"#
    );
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i13_unconvertible_byte_blocks_no_row() {
    use hermod_testkit::DatabaseServer as _;
    let mut fixture = CdcFixture::new(shared(), &[], "");
    let (server, name) = (fixture.server, fixture.name.clone());
    server.psql(&format!(
        "CREATE DATABASE {name} ENCODING 'WIN1252' TEMPLATE template0"
    ));
    let run = |sql: &str| {
        server
            .run(&format!("{name}?client_encoding=UTF8"), sql)
            .unwrap()
    };
    let _canary = server.canary(&name, "public");
    run(
        r#"CREATE TABLE "café" ("clé" text PRIMARY KEY, v text); INSERT INTO "café" VALUES ('é', E'€\x81')"#,
    );
    fixture.config.connection_string = Some(hermod_sdk::Secret::new(server.address(&name)));
    fixture.config.tables = vec!["café".to_owned()];
    let mut source = fixture.open(None).await.unwrap();
    let (mut rows, _) = read(&mut source, 1).await;
    run(r#"UPDATE "café" SET v = E'\x9d'; INSERT INTO "café" VALUES ('ü', NULL)"#);
    rows.extend(read(&mut source, 2).await.0);
    assert!(rows.iter().all(|row| &*row.table == "café"));
    let expected = [
        "{\"clé\":\"é\",\"v\":\"€\u{81}\"}",
        "{\"clé\":\"é\",\"v\":\"\u{9d}\"}",
        "{\"clé\":\"ü\",\"v\":null}",
    ];
    assert_eq!(rows.iter().map(payload).collect::<Vec<_>>(), expected);
    source.close().await.unwrap();
}
