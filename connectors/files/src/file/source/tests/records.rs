//! Record parsing for each format, oversized records, and read limits.

use super::*;

#[test]
fn ndjson_lines_are_delivered_unchanged_and_blank_lines_skipped() {
    let mut fixture = FileReaderFixture::new(|config| config.format = RecordFormat::Ndjson);
    fixture.append(
        "app.log",
        "{\"n\": 9007199254740993}\r\n\n \t\r\n{not json\n\"x\"\n",
    );
    assert_eq!(
        fixture.texts(),
        ["{\"n\": 9007199254740993}", "{not json", "\"x\""]
    );
    assert_eq!(
        fixture.position.as_ref().unwrap().files[0].position.file,
        "app.log"
    );
}

#[test]
fn key_field_sets_ordering_key() {
    for (format, path, text) in [
        (
            RecordFormat::Ndjson,
            "a.b",
            "{\"a\":{\"b\":7}}\n{\"a\":null}\nno json\n",
        ),
        (RecordFormat::Csv, "b", "a,b\nx,7\ny\n"),
    ] {
        let mut fixture = FileReaderFixture::new(|config| {
            config.format = format;
            config.key_field = Some(path.to_owned());
        });
        fixture.append("app.log", text);
        let keys: Vec<_> = fixture.messages().into_iter().map(|m| m.key).collect();
        assert_eq!(keys[0].as_deref(), Some(&b"7"[..]));
        assert!(keys.len() > 1 && keys[1..].iter().all(Option::is_none));
    }
}

#[test]
fn raw_format_preserves_blank_lines_and_bytes() {
    let mut fixture = FileReaderFixture::new(|_| {});
    fixture.append("app.log", b"a\r\n\n \xff\x00\n");
    let bytes: Vec<_> = fixture
        .messages()
        .iter()
        .map(|m| m.payload.bytes())
        .collect();
    assert_eq!(bytes, [&b"a"[..], b"", b" \xff\x00"]);
}

#[test]
fn csv_field_count_mismatch_is_recorded_in_metadata() {
    let mut fixture = FileReaderFixture::new(|config| {
        config.format = RecordFormat::Csv;
        config.delimiter = ";".to_owned();
    });
    fixture.append("app.log", "a;b\n1;2\n1;2;3\n\n1\n");
    let messages = fixture.messages();
    let texts: Vec<_> = messages.iter().map(text).collect();
    assert_eq!(
        texts,
        [
            r#"{"a":"1","b":"2"}"#,
            r#"{"a":"1","b":"2","column_3":"3"}"#,
            r#"{"a":"1"}"#
        ]
    );
    let fields_found = |message: &Message| message.metadata.get("csv_fields_found").cloned();
    let fields_found: Vec<_> = messages.iter().map(fields_found).collect();
    assert_eq!(fields_found, [None, Some("3".into()), Some("1".into())]);
    assert_eq!(
        messages[1].metadata.get("csv_fields_expected").unwrap(),
        "2"
    );
    assert_eq!(messages[1].table, "app.log");
}

#[test]
fn headerless_csv_uses_configured_columns() {
    let mut fixture = FileReaderFixture::new(|config| {
        config.format = RecordFormat::Csv;
        config.has_header = false;
        config.columns = vec!["x".to_owned(), "y".to_owned()];
    });
    fixture.append("app.log", "1,2\n");
    assert_eq!(fixture.texts(), [r#"{"x":"1","y":"2"}"#]);
}

#[test]
fn oversized_record_stops_source_and_reports_offset() {
    for terminator in ["\n", ""] {
        let mut fixture = FileReaderFixture::new(|config| config.line_bytes_max = 10);
        fixture.append(
            "app.log",
            format!("0123456789\r\n{}{terminator}", "x".repeat(13)),
        );
        assert_eq!(fixture.texts_until_error(), ["0123456789"]);
        for _ in 0..2 {
            let error = fixture
                .reader
                .poll(LIMIT, PollUnit::PositionedRecords)
                .err()
                .unwrap();
            assert_eq!(error.kind(), ErrorKind::Corrupt);
            let message = error.to_string();
            assert!(
                message.contains("app.log") && message.contains("offset 12"),
                "{message}"
            );
        }
        // After the limit is raised, the source resumes where it stopped.
        fixture.config.line_bytes_max = 100;
        fixture.append("app.log", "y\n");
        fixture.restart();
        let rest = fixture.texts().join("|");
        assert_eq!(rest.replace('|', ""), format!("{}y", "x".repeat(13)));
    }
}

impl FileReaderFixture {
    fn texts_until_error(&mut self) -> Vec<String> {
        let mut texts = Vec::new();
        while let Ok(PollOutcome::Batch(batch)) =
            self.reader.poll(LIMIT, PollUnit::PositionedRecords)
        {
            self.position = Some(batch.position.decode().unwrap());
            texts.extend(batch.messages.iter().map(text));
        }
        texts
    }
}

#[test]
fn oversized_record_is_skipped_when_configured() {
    let mut fixture = FileReaderFixture::new(|config| {
        config.line_bytes_max = 10;
        config.oversized = OversizedRecordPolicy::Skip;
    });
    // Covers a record larger than the read buffer, several in a row, and one that arrives in
    // pieces.
    let huge = "x".repeat(2_000_000);
    fixture.append(
        "app.log",
        format!("1\n{huge}\n{}\n{}\n2\n", "y".repeat(11), "z".repeat(99)),
    );
    assert_eq!(fixture.texts(), ["1", "2"]);
    fixture.append("app.log", "w".repeat(50));
    assert!(fixture.texts().is_empty());
    fixture.append("app.log", format!("{}\n3\n", "w".repeat(50)));
    assert_eq!(fixture.texts(), ["3"]);
}

#[test]
fn oversized_multiline_csv_record_is_skipped_entirely() {
    let mut fixture = FileReaderFixture::new(|config| {
        config.format = RecordFormat::Csv;
        config.line_bytes_max = 10;
        config.oversized = OversizedRecordPolicy::Skip;
    });
    fixture.append("app.log", "a,b\n1,\"long\nand longer\"\n2,3\n");
    assert_eq!(fixture.texts(), [r#"{"a":"2","b":"3"}"#]);
}

#[test]
fn records_spanning_read_buffer_boundaries_stay_intact() {
    let mut fixture = FileReaderFixture::new(|config| config.line_bytes_max = 4 << 20);
    let mut length = 1;
    let mut expected = Vec::new();
    while expected.iter().map(String::len).sum::<usize>() < 6 << 20 {
        length = length * 7 % 3_000_017;
        let letter = char::from(b'a' + (length % 26) as u8);
        expected.push(letter.to_string().repeat(length % 1_500_000));
    }
    fixture.append("app.log", expected.join("\n") + "\n");
    let limit = ReadLimit {
        messages: 3,
        bytes: 2 << 20,
    };
    let mut actual = Vec::new();
    loop {
        let batch = fixture.step(limit);
        let bytes: usize = batch.iter().map(Message::size).sum();
        assert!(batch.len() <= 3 && (batch.len() == 1 || bytes <= limit.bytes + 2000));
        if batch.is_empty() {
            break;
        }
        actual.extend(batch.iter().map(text));
        fixture.restart();
    }
    assert_eq!(actual, expected);
}
