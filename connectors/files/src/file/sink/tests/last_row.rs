//! Handling of a last row that has no line terminator.

use super::*;

/// Opens a file with the given existing content and writes a row. Returns the file's new content
/// and any quarantined tail.
async fn append_row(
    config: &FileSinkConfig,
    existing: &[u8],
    row: &str,
) -> (String, Option<String>) {
    let path = Path::new(&config.filename);
    fs::write(path, existing).unwrap();
    let mut sink = open(config).await;
    assert_eq!(
        sink.write(&batch(&[row])).await.unwrap(),
        SinkWriteResult::All
    );
    sink.close().await.unwrap();
    let torn_files = sibling_files(path, "torn-");
    assert!(torn_files.len() <= 1);
    let quarantined = torn_files.first().map(|path| text(path));
    for path in torn_files {
        fs::remove_file(path).unwrap();
    }
    (text(path), quarantined)
}

#[tokio::test]
async fn i6_possibly_complete_line_is_kept_and_terminated() {
    let (_directory, path) = temp_output();
    let long = format!(r#"{{"a": "{}"}}"#, "x".repeat(600_000));
    for last_line in [
        r#"{"a": 2}"#,
        "{\"a\": 2}\r",
        "[1]",
        "7",
        "some text",
        "[INFO] started",
        "n",
        &long,
    ] {
        for prefix in ["", "{\"a\": 1}\n"] {
            let result = append_row(
                &config(&path),
                format!("{prefix}{last_line}").as_bytes(),
                "3",
            )
            .await;
            assert_eq!(result, (format!("{prefix}{last_line}\n3\n"), None));
        }
    }
}

#[tokio::test]
async fn i6_torn_line_is_quarantined_in_full() {
    let (_directory, path) = temp_output();
    let long = format!(r#"{{"a": "{}"#, "x".repeat(600_000));
    for torn in [
        r#"{"a": 2"#,
        r#"{"a": "2"#,
        "{",
        "[1,",
        &long,
        "{\"a\": 1}\0\0\0",
    ] {
        for prefix in ["", "{\"a\": 1}\n"] {
            let result =
                append_row(&config(&path), format!("{prefix}{torn}").as_bytes(), "3").await;
            assert_eq!(result, (format!("{prefix}3\n"), Some(torn.to_owned())));
        }
    }
}

#[tokio::test]
async fn i6_csv_record_with_all_fields_is_kept() {
    let (_directory, path) = temp_output();
    let row = r#"{"a": 3, "b": "w"}"#;
    for last_record in ["2,y", "2,", "2,\"x\ny\"", "2,y\r", "2,y,z"] {
        let result = append_row(
            &csv(&path),
            format!("a,b\n1,x\n{last_record}").as_bytes(),
            row,
        )
        .await;
        assert_eq!(result, (format!("a,b\n1,x\n{last_record}\n3,w\n"), None));
    }
    let result = append_row(&csv(&path), b"a,b", row).await;
    assert_eq!(result, ("a,b\n3,w\n".to_owned(), None));
}

#[tokio::test]
async fn i6_torn_csv_record_is_quarantined_even_if_it_ends_with_newline() {
    let (_directory, path) = temp_output();
    let row = r#"{"a": 3, "b": "w"}"#;
    for torn in ["2", "2,\"z\n", "2,\"z", "2,z\0\0"] {
        let prefix = "a,b\n1,\"x\ny\"\n";
        let result = append_row(&csv(&path), format!("{prefix}{torn}").as_bytes(), row).await;
        assert_eq!(result, (format!("{prefix}3,w\n"), Some(torn.to_owned())));
    }
    let config = FileSinkConfig {
        columns: vec!["a".to_owned(), "b".to_owned()],
        ..csv(&path)
    };
    let result = append_row(&config, b"a,", row).await;
    assert_eq!(result, ("a,b\n3,w\n".to_owned(), Some("a,".to_owned())));
}

#[tokio::test]
async fn file_in_another_encoding_is_left_untouched() {
    let (_directory, path) = temp_output();
    for (bytes, encoding) in [
        (&b"\xff\xfe{\0}\0"[..], "UTF-16"),
        (b"\x1f\x8b\x08\0", "gzip"),
    ] {
        fs::write(&path, bytes).unwrap();
        let error = open_error(&config(&path)).await;
        assert!(error.to_string().contains(encoding), "{error}");
        assert_eq!(fs::read(&path).unwrap(), bytes);
    }
}
