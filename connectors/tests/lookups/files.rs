//! Lookups in files.

use std::fs;

use super::*;

#[tokio::test]
async fn results_do_not_depend_on_csv_dialect_or_encoding() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("customers");
    let config = json!({"local_path": path, "format": "csv"});
    let commas = "id,name,city\n1,Zoë,Rome\n42,\"O'Neil, \"\"Bo\"\"\",Köln\n";
    let semicolons = "id;name;city\r\n1;Zoë;Rome\r\n42;\"O'Neil, \"\"Bo\"\"\";Köln\r\n";
    let with_title = format!("Customers of 2026;;\r\n;;\r\n{semicolons};;\r\n");
    // These characters have the same code points in Windows-1252 and Unicode.
    let latin: Vec<u8> = semicolons.chars().map(|c| c as u8).collect();
    let utf16: Vec<u8> = [0xfeff]
        .into_iter()
        .chain(commas.encode_utf16())
        .flat_map(u16::to_le_bytes)
        .collect();
    for bytes in [
        commas.as_bytes().to_vec(),
        with_title.into_bytes(),
        latin,
        utf16,
    ] {
        fs::write(&path, bytes).unwrap();
        let lookup = lookup("file", &config, &LookupQuery::by(["id"]));
        let rows = find_rendered(&lookup, &[json!(42), json!("1"), json!("x"), json!(null)]).await;
        let expected = [
            r#"{"id":"42","name":"O'Neil, \"Bo\"","city":"Köln"}"#,
            r#"{"id":"1","name":"Zoë","city":"Rome"}"#,
            "-",
            "-",
        ];
        assert_eq!(rows, expected);
    }
}

#[tokio::test]
async fn reloads_changed_file() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("customers.json");
    let config = json!({"local_path": path, "format": "ndjson"});
    let lookup = lookup("file", &config, &LookupQuery::by(["customer.id"]));
    let missing = lookup.find(&[vec![json!(1)]]).await.unwrap_err();
    assert_eq!(missing.kind(), ErrorKind::Unavailable);
    assert!(
        missing.report().contains("customers.json"),
        "{}",
        missing.report()
    );
    // A JSON array works as well as NDJSON.
    fs::write(
        &path,
        r#"[{"customer": {"id": 1}, "n": 1.10}, {"customer": {"id": 2}, "n": 2}]"#,
    )
    .unwrap();
    let keys = [json!(1), json!(3)];
    assert_eq!(
        find_rendered(&lookup, &keys).await,
        [r#"{"customer":{"id":1},"n":1.10}"#, "-"]
    );
    let lines = "{\"customer\":{\"id\":1},\"n\":3}\n{\"customer\":{\"id\":3}}\n{\"customer\":{\"id\":1},\"n\":4}\n";
    fs::write(&path, lines).unwrap();
    let expected = [r#"{"customer":{"id":1},"n":4}"#, r#"{"customer":{"id":3}}"#];
    assert_eq!(
        find_rendered(&lookup, &keys).await,
        expected,
        "the last one wins"
    );
    fs::write(&path, "{\"id\":1}\n").unwrap();
    let error = lookup.find(&[vec![json!(1)]]).await.unwrap_err();
    assert!(
        error.report().contains("has the fields `customer.id`"),
        "{}",
        error.report()
    );
}

#[tokio::test]
async fn file_lookup_rejects_query_path_and_pattern() {
    let config = json!({"local_path": "/data", "pattern": "*.csv", "format": "csv"});
    let request = LookupQuery::by(["id"])
        .with_query("SELECT 1")
        .with_path("/{1}");
    let problems = validation_errors("file", &config, &request);
    let pointers: Vec<_> = problems
        .iter()
        .map(|problem| problem.split(':').next().unwrap())
        .collect();
    assert_eq!(pointers, ["/query", "/path", "/source"]);
}

#[tokio::test]
async fn i13_overlong_row_fails_only_its_own_key() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("prices.csv");
    fs::write(&path, "name;id;price\na;1;1,5\nb;c;2;3\nd;;4\n").unwrap();
    let config = json!({"local_path": path, "format": "csv", "delimiter": ";"});
    let lookup = lookup("file", &config, &LookupQuery::by(["id"]));

    let rows = find_rendered(&lookup, &[json!(1), json!(2), json!("")]).await;
    assert_eq!(rows[0], r#"{"name":"a","id":"1","price":"1,5"}"#);
    assert!(rows[1].contains("line 3: the row has 4 fields"), "{rows:?}");
    assert_eq!(rows[2], "-");
    assert_eq!(lookup.decimal_comma(), Some(true));
}
