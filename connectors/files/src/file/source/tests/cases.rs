//! Regression cases taken from bug reports against other file readers.

use super::*;

#[test]
fn copytruncate_causes_no_duplicates_or_loss() {
    for restart in [false, true] {
        for pattern in [None, Some("app.log*".to_owned())] {
            let mut fixture = FileReaderFixture::new(|config| config.pattern = pattern.clone());
            fixture.append("app.log", "1\n2\n3\n");
            assert_eq!(fixture.read_up_to(2), ["1", "2"]);
            // The reader polls between the copy and the truncation.
            fs::copy(fixture.path("app.log"), fixture.path("app.log.1")).unwrap();
            assert_eq!(fixture.read_up_to(9), ["3"]);
            fixture.rewrite("app.log", "");
            if restart {
                fixture.restart();
            }
            assert!(fixture.texts().is_empty(), "restart {restart}, {pattern:?}");
            fixture.append("app.log", "4\n");
            assert_eq!(fixture.texts(), ["4"], "restart {restart}, {pattern:?}");
        }
    }
}

#[test]
fn lines_unread_at_truncation_are_read_from_copy() {
    for restart in [false, true] {
        let mut fixture = FileReaderFixture::new(|_| {});
        fixture.append("app.log", "1\n2\n3\n");
        let first_read = fixture.read_up_to(1);
        fixture.copy_and_truncate("app.log", "app.log.1");
        fixture.append("app.log", "4\n");
        // A running reader has already buffered these lines; a restarted one has not.
        if restart {
            fixture.restart();
        }
        assert_eq!(
            (first_read, fixture.texts()),
            (
                vec!["1".to_owned()],
                vec!["2".to_owned(), "3".to_owned(), "4".to_owned()]
            )
        );
    }
}

#[test]
fn truncated_file_that_regrew_past_offset_is_read_from_start() {
    for restart in [false, true] {
        let mut fixture = FileReaderFixture::new(|_| {});
        let old_content = "an old line\n".repeat(100);
        fixture.append("app.log", old_content);
        assert_eq!(fixture.texts().len(), 100);
        let new_lines: Vec<String> = (0..300).map(|n| format!("new line {n:04}")).collect();
        fixture.rewrite("app.log", &(new_lines.join("\n") + "\n"));
        if restart {
            fixture.restart();
        }
        assert_eq!(fixture.texts(), new_lines, "restart {restart}");
    }
}

#[test]
fn truncation_is_detected_when_bytes_before_offset_match() {
    for restart in [false, true] {
        let mut fixture = FileReaderFixture::new(|_| {});
        let tail = "x".repeat(100);
        fixture.append("app.log", format!("old\n{tail}\n"));
        assert_eq!(fixture.texts().len(), 2);
        fixture.rewrite("app.log", &format!("new\n{tail}\nmore\n"));
        if restart {
            fixture.restart();
        }
        assert_eq!(fixture.texts(), ["new", &tail, "more"], "restart {restart}");
    }
}

#[test]
fn new_file_with_reused_inode_is_read_from_start() {
    let mut fixture = FileReaderFixture::new(|_| {});
    let old_content = "an old line\n".repeat(100);
    fixture.append("app.log", old_content);
    assert_eq!(fixture.texts().len(), 100);
    let inode = fs::metadata(fixture.path("app.log")).unwrap().ino();
    // Closes the file so that its inode number can be reused.
    fixture.restart();
    fs::remove_file(fixture.path("app.log")).unwrap();
    // Reuse is up to the file system. Most reuse the number immediately, and the test is valid
    // either way.
    for attempt in 0..64 {
        fixture.append("app.log", "");
        if fs::metadata(fixture.path("app.log")).unwrap().ino() == inode {
            break;
        }
        fixture.rename("app.log", &format!("spare {attempt}"));
    }
    let new_lines: Vec<String> = (0..1000).map(|n| format!("new line {n:04}")).collect();
    fixture.append("app.log", new_lines.join("\n") + "\n");
    assert_eq!(fixture.texts(), new_lines);
}

#[test]
fn file_shorter_than_offset_is_read_from_start() {
    for restart in [false, true] {
        let mut fixture = FileReaderFixture::new(|_| {});
        fixture.append("app.log", "1\n2\n3\n");
        assert_eq!(fixture.texts().len(), 3);
        fixture.rewrite("app.log", "4\n");
        if restart {
            fixture.restart();
        }
        assert_eq!(fixture.texts(), ["4"], "restart {restart}");
        fixture.append("app.log", "5\n");
        assert_eq!(fixture.texts(), ["5"]);
    }
}

#[test]
fn partial_line_is_delivered_after_truncation() {
    let mut fixture = FileReaderFixture::new(|_| {});
    fixture.append("app.log", "1\nbegin");
    assert_eq!(fixture.texts(), ["1"]);
    fixture.rewrite("app.log", "2\n");
    assert_eq!(fixture.texts(), ["begin", "2"]);
}

#[test]
fn strips_bom_before_quoted_header_field() {
    let text = "\u{feff}\"na,me\",\"b\"\n\"x,\ny\",2\n";
    for format in [RecordFormat::Csv, RecordFormat::Raw] {
        let mut fixture = FileReaderFixture::new(|config| config.format = format);
        fixture.append("app.log", text);
        let expected: &[&str] = match format {
            RecordFormat::Csv => &[r#"{"na,me":"x,\ny","b":"2"}"#],
            _ => &["\"na,me\",\"b\"", "\"x,", "y\",2"],
        };
        assert_eq!(fixture.texts(), expected);
    }
}

#[test]
fn strips_bom_before_quoted_field_without_header() {
    let mut fixture = FileReaderFixture::new(|config| {
        config.format = RecordFormat::Csv;
        config.has_header = false;
    });
    fixture.append("app.log", "\u{feff}\"a,\n1\",b\n");
    assert_eq!(fixture.texts(), [r#"{"column_1":"a,\n1","column_2":"b"}"#]);
}

#[test]
fn strips_bom_that_arrives_byte_by_byte() {
    let mut fixture = FileReaderFixture::new(|config| config.format = RecordFormat::Csv);
    for byte in "\u{feff}a,b\n".bytes() {
        fixture.append("app.log", [byte]);
        assert!(fixture.texts().is_empty());
    }
    fixture.append("app.log", "1,2\n");
    assert_eq!(fixture.texts(), [r#"{"a":"1","b":"2"}"#]);
    fixture.restart();
    fixture.append("app.log", "3,4\n");
    assert_eq!(
        fixture.texts(),
        [r#"{"a":"3","b":"4"}"#],
        "the header is read again"
    );
}

#[test]
fn quoted_empty_field_is_string_and_unquoted_follows_null_if_empty() {
    for (null_if_empty, middle) in [(false, "\"\""), (true, "null")] {
        let mut fixture = FileReaderFixture::new(|config| {
            config.format = RecordFormat::Csv;
            config.null_if_empty = null_if_empty;
        });
        fixture.append("app.log", "a,b,c\n1,\"\",3\n1,,3\n");
        let quoted = r#"{"a":"1","b":"","c":"3"}"#.to_owned();
        let unquoted = format!(r#"{{"a":"1","b":{middle},"c":"3"}}"#);
        assert_eq!(fixture.texts(), [quoted, unquoted]);
    }
}

#[test]
fn crlf_ends_records_but_is_preserved_inside_quotes() {
    let mut fixture = FileReaderFixture::new(|config| config.format = RecordFormat::Csv);
    fixture.append("app.log", "a,b,c\r\n1,\"x\r\ny\",3\r\n4,\"5\",6\r\n");
    assert_eq!(
        fixture.texts(),
        [
            r#"{"a":"1","b":"x\r\ny","c":"3"}"#,
            r#"{"a":"4","b":"5","c":"6"}"#
        ]
    );
}
