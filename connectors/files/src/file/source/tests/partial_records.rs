//! Records that are shifted, cut or too large never pass for whole ones.

use hermod_formats::UnevenRows;

use super::*;

fn csv_fixture() -> FileReaderFixture {
    FileReaderFixture::new(|config| {
        config.format = RecordFormat::Csv;
        config.line_bytes_max = 1000;
        config.oversized = OversizedRecordPolicy::Skip;
    })
    .with_detection()
}

fn rejected(fixture: &mut FileReaderFixture) -> Vec<bool> {
    fixture
        .messages()
        .iter()
        .map(|message| message.unreadable().is_some())
        .collect()
}

#[test]
fn i12_row_with_extra_fields_is_a_dead_letter() {
    let uneven = "id,name\n1,Doe, Jane\n2\n3,Ann\n";
    for (text, policy, expected) in [
        (uneven, None, [true, false, false]),
        (uneven, Some(UnevenRows::DeadLetter), [true, true, false]),
        (uneven, Some(UnevenRows::Keep), [false; 3]),
        (
            "id,name,note\n1,Doe, Jane,\n2,Ben,\n3,Ann,\n",
            None,
            [true, false, false],
        ),
        (
            "id,name,note,\n1,Doe, Jane,,\n2,Ben,,\n3,Ann,,aside\n",
            None,
            [true, false, false],
        ),
        ("id,name\n1,Jane,\n2,Ben,\n3,Ann,\n", None, [false; 3]),
    ] {
        let mut fixture = csv_fixture();
        fixture.config.uneven_rows = policy;
        fixture.restart();
        fixture.append("app.log", text);

        assert_eq!(rejected(&mut fixture), expected, "{text}");
    }
}

#[test]
fn oversized_quoted_cell_is_skipped_whole_across_restarts() {
    for line in ["some \"\"prose\"\"\n", "looks like,a row\n"] {
        let mut fixture = csv_fixture();
        let cell = line.repeat(80_000);
        fixture.append("app.log", format!("a,b\n1,x\n2,\"{cell}\"\n3,y\n"));

        assert_eq!(fixture.read_up_to(1), [r#"{"a":"1","b":"x"}"#]);
        fixture.restart();
        assert_eq!(fixture.texts(), [r#"{"a":"3","b":"y"}"#]);
    }
}

#[test]
fn position_is_never_inside_a_skipped_record() {
    let mut fixture = csv_fixture();
    fixture.append(
        "app.log",
        format!("a,b\n1,x\n2,\"{}", "prose\n".repeat(500)),
    );
    assert_eq!(fixture.step_with_positions(LIMIT, false).len(), 1);

    fixture.restart();
    fixture.append("app.log", "more\nprose\"\n3,y\n");
    assert_eq!(fixture.texts(), [r#"{"a":"3","b":"y"}"#]);
}

#[test]
fn stray_quote_is_not_taken_for_an_oversized_cell() {
    let mut fixture = csv_fixture();
    fixture.append("app.log", format!("a,b\n1,\"x\n{}", "2,y\n".repeat(500)));

    assert_eq!(fixture.texts().len(), 501);
}

#[test]
fn i12_line_cut_by_truncation_is_a_dead_letter() {
    let mut fixture = FileReaderFixture::new(|_| {});
    fixture.append("app.log", "one\ntw");
    assert_eq!(fixture.texts(), ["one"]);

    fixture.rewrite("app.log", "three\nfo");
    assert_eq!(rejected(&mut fixture), [true, false]);

    fixture.copy_and_truncate("app.log", "app.log.1");
    fixture.append("app.log", "ur\nfive\n");
    assert_eq!(rejected(&mut fixture), [true, true, false]);
}

#[test]
fn i12_record_cut_by_the_end_of_the_file_is_a_dead_letter() {
    for (format, text) in [
        (RecordFormat::Ndjson, r#"[{"a":1},{"a":"x"#),
        (RecordFormat::Csv, "a,b\n1,x\n2,\"half a sent"),
    ] {
        let mut fixture = FileReaderFixture::new(|config| {
            config.format = format;
            config.mode = ReadMode::Once;
        })
        .with_detection();
        fixture.append("app.log", text);

        assert_eq!(rejected(&mut fixture), [false, true], "{text}");
    }
}
