use super::*;

fn column(
    name: &str,
    is_key: bool,
    field: PgColumnSource,
    kind: PgInputEncoding,
) -> PgTargetColumn {
    PgTargetColumn {
        name: name.to_owned(),
        is_key,
        field,
        kind,
        type_name: String::new(),
        element: None,
        default: None,
        is_identity_always: false,
    }
}

fn target(columns: Vec<PgTargetColumn>) -> PgTargetTable {
    PgTargetTable {
        table: "t".to_owned(),
        offset_table: "tokens".to_owned(),
        columns,
        mode: PostgresOperationMode::Auto,
        keeps_missing: false,
        supports_copy: true,
    }
}

fn unmapped(kind: PgInputEncoding) -> PgTargetTable {
    target(vec![
        column("id", true, PgColumnSource::Id, PgInputEncoding::Text),
        column(
            "data",
            false,
            PgColumnSource::Body(OutputFormat::Payload),
            kind,
        ),
    ])
}

fn mapped() -> PgTargetTable {
    let path = |path: &str| PgColumnSource::Path(path.to_owned());
    target(vec![
        column("id", true, path("id"), PgInputEncoding::Text),
        column("total", false, path("order.total"), PgInputEncoding::Text),
        column("tags", false, path("tags"), PgInputEncoding::Json),
    ])
}

fn encode(
    target: &PgTargetTable,
    messages: Vec<Message>,
    staged: bool,
) -> (String, Option<String>) {
    let records: Vec<_> = messages
        .into_iter()
        .map(|message| SinkRecord { seq: 1, message })
        .collect();
    let records: Vec<_> = records.iter().collect();
    let (rows, rejection) = EncodedCopyRows::encode(target, &records, staged);
    let text = rows.slice(0..rows.len());
    (String::from_utf8(text.to_vec()).unwrap(), rejection)
}

#[test]
fn escapes_row_and_column_delimiters() {
    let message = Message::new("a\tb\\", "{\"x\": \"1\\n2\"}\r\n");
    let (text, rejection) = encode(&unmapped(PgInputEncoding::Json), vec![message], false);
    assert_eq!(text, "a\\tb\\\\\t{\"x\": \"1\\\\n2\"}\\r\\n\n");
    assert_eq!(rejection, None);
}

#[test]
fn invalid_json_is_rejected_before_sending() {
    for invalid in ["{\"a\": \"\u{1}\"}", "{", "", "{} {}", "\u{feff}{}"] {
        let (text, rejection) = encode(
            &unmapped(PgInputEncoding::Json),
            vec![
                Message::new("1", "{}"),
                Message::new("2", invalid),
                Message::new("3", "{}"),
            ],
            false,
        );
        assert_eq!(text, "1\t{}\n", "{invalid:?}");
        assert!(rejection.is_some(), "{invalid:?}");
    }
}

#[test]
fn bytea_accepts_binary_and_text_rejects_it() {
    let bytes: Vec<u8> = vec![0, 0x5c, 0xff];
    let (text, _) = encode(
        &unmapped(PgInputEncoding::Bytes),
        vec![Message::new("1", bytes.clone())],
        false,
    );
    assert_eq!(text, "1\t\\\\x005cff\n");
    for invalid in [bytes, b"a\0b".to_vec()] {
        let (_, rejection) = encode(
            &unmapped(PgInputEncoding::Text),
            vec![Message::new("1", invalid)],
            false,
        );
        assert!(rejection.unwrap().contains("`bytea`"));
    }
}

#[test]
fn numbers_keep_precision_and_missing_fields_are_null() {
    let payload = r#"{"id": 9007199254740993, "order": {"total": 0.10}, "tags": ["a", 1.0]}"#;
    let messages = vec![
        Message::new("x", payload),
        Message::new("y", r#"{"id": "k", "tags": "t", "order": {"total": null}}"#),
    ];
    let (text, rejection) = encode(&mapped(), messages, false);
    assert_eq!(text, "9007199254740993\t0.10\t[\"a\",1.0]\nk\t\\N\t\"t\"\n");
    assert_eq!(rejection, None);
}

#[test]
fn delete_carries_only_key_from_before_image() {
    let mut delete = Message::new("x", "").with_operation(Operation::Delete);
    delete.before = Some(Bytes::from_static(br#"{"id": 5, "order": {"total": 1}}"#));
    let (text, _) = encode(&mapped(), vec![delete.clone()], true);
    assert_eq!(text, "5\t\\N\t\\N\t0\tt\n");

    delete.before = Some(Bytes::from_static(b"{}"));
    let (_, rejection) = encode(&mapped(), vec![delete.clone()], true);
    assert!(rejection.unwrap().contains("`id`"));

    let mut insert_only = unmapped(PgInputEncoding::Text);
    insert_only.mode = PostgresOperationMode::Insert;
    let (_, rejection) = encode(&insert_only, vec![delete], false);
    assert!(rejection.unwrap().contains("`operation_mode`"));
}

#[test]
fn distinguishes_missing_field_from_null() {
    let mut target = mapped();
    target.keeps_missing = true;
    let messages = vec![
        Message::new("x", r#"{"id": 1, "order": {"total": null}, "tags": []}"#),
        Message::new("y", r#"{"id": 1, "order": {}, "tags": null}"#),
    ];
    let (text, rejection) = encode(&target, messages, true);
    assert_eq!(text, "1\t\\N\t[]\t0\tf\t\\N\n1\t\\N\t\\N\t1\tf\t101\n");
    assert_eq!(rejection, None);

    let update = Message::new("z", r#"{"tags": []}"#).with_operation(Operation::Update);
    let (_, rejection) = encode(&target, vec![update], true);
    assert!(
        rejection
            .unwrap()
            .contains("an update with no value for key column `id`")
    );
}

#[test]
fn number_in_time_column_is_unix_timestamp() {
    let mut target = mapped();
    target.columns[1].kind = PgInputEncoding::Time;
    let messages = [
        "1709200800000",
        "\"1709200800\"",
        "\"2024-02-29\"",
        "20240229",
    ];
    let messages = messages
        .map(|time| Message::new("x", format!(r#"{{"id": 1, "order": {{"total": {time}}}}}"#)));
    let (text, rejection) = encode(&target, messages.into(), false);
    let times: Vec<_> = text
        .lines()
        .filter_map(|line| line.split('\t').nth(1))
        .collect();
    let timestamp = "2024-02-29 10:00:00.000000+00";
    assert_eq!(times, [timestamp, timestamp, "2024-02-29", "2024-02-29"]);
    assert_eq!(rejection, None);

    let out_of_range = Message::new("x", r#"{"id": 1, "order": {"total": 1e40}}"#);
    let (_, rejection) = encode(&target, vec![out_of_range], false);
    assert!(rejection.unwrap().contains("`total`"));
}
