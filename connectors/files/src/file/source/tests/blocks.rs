//! Compares typed rows that are read in blocks with those that are read one by one.

use hermod_formats::internal::block::expand;
use hermod_sdk::{ReadOutcome, Source as _, schema_of};

use super::*;
use crate::inference::{InferenceOptions, TableProfile};

/// Odd rows, with `|` for the delimiter.
const ODD_ROWS: [&[u8]; 20] = [
    b"",
    b"||||",
    b"1|2",
    b"1|2|true|2026-01-02|x|surplus",
    b"1||||\"\"",
    b" 1 | 2 |TRUE|2026-01-02| x ",
    b"1|2|true|2026-01-02|\"two\r\nlines\"",
    b"1|2|true|2026-01-02|\\N",
    b"1|2|true|2026-01-02|\"a\t\"\"b\\\"",
    b"1|2|true|2026-01-02|\x08\x0c",
    b"1|2|true|2026-01-02|\x01\x00\x7f",
    b"1|2|true|2026-01-02|caf\xc3\xa9",
    b"1|2|true|2026-01-02|\xff",
    b"\xef\xbb\xbf1|2|true|2026-01-02|x",
    b"1|NA|true|2026-01-02|NA",
    b"seven|2|true|2026-01-02|x",
    b"1|2|true|2026-01-02|'=1+1",
    b"1|1.500|true|2026-01-02|x",
    b"1|\"2,5\"|true|2026-01-02|x",
    b"1|2|true|2026-01-02|\"unclosed",
];

fn file_with(odd_rows: &[&[u8]], delimiter: u8) -> Vec<u8> {
    let mut text = b"id|amount|paid|at|note\n".to_vec();
    for (index, odd_row) in odd_rows.iter().enumerate() {
        let plain_rows = if index == 0 { 2100 } else { 150 };
        for id in 0..plain_rows {
            writeln!(text, "{id}|-{id}|false|03.02.2026 10:00|note {id}").unwrap();
        }
        text.extend_from_slice(odd_row);
        text.push(b'\n');
    }
    text.iter()
        .map(|byte| if *byte == b'|' { delimiter } else { *byte })
        .collect()
}

fn config(path: &Path, options: &Value) -> LocalFilesConfig {
    let mut config = json!({"local_path": path, "format": "csv", "mode": "once", "infer_types": true, "null_if_empty": true});
    config
        .as_object_mut()
        .unwrap()
        .extend(options.as_object().unwrap().clone());
    validate(&schema_of::<LocalFilesConfig>(), &config).unwrap()
}

async fn read(
    config: &LocalFilesConfig,
    position: Option<Position>,
    allows_blocks: bool,
) -> Vec<Message> {
    let cx = SourceContext {
        workflow: "w".into(),
        source: "s".into(),
        generation: 0,
    };
    let mut source = LocalFilesSource::open(config.clone(), position, cx)
        .await
        .unwrap();
    source.mark_each(false);
    source.allow_blocks(allows_blocks);

    let mut messages = Vec::new();
    while let ReadOutcome::Batch(batch) = source.read(LIMIT).await.unwrap() {
        messages.extend(batch.messages);
    }
    messages
}

#[track_caller]
fn assert_same_rows(blocks: &[Message], rows: &[Message]) {
    let expanded: Vec<_> = blocks
        .iter()
        .flat_map(|message| expand(message).unwrap())
        .collect();
    assert_eq!(expanded.len(), rows.len());
    for (mut actual, expected) in expanded.into_iter().zip(rows) {
        actual.position.clone_from(&expected.position);
        assert_eq!(actual.payload.bytes(), expected.payload.bytes());
        assert_eq!(actual, *expected);
    }
}

#[tokio::test]
async fn i12_blocks_have_the_same_rows_ids_and_dead_letters() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("t.csv");
    for (delimiter, options) in [
        (b',', json!({})),
        (
            b';',
            json!({"null_values": ["NA"], "column_types": {"id": "integer"}, "guarded_formulas": true}),
        ),
        (
            b'\t',
            json!({"null_if_empty": false, "encoding": "windows-1252"}),
        ),
    ] {
        let odd_rows: Vec<_> = ODD_ROWS
            .into_iter()
            .filter(|row| !row.ends_with(b"\xff"))
            .collect();
        for (odd_rows, has_blocks) in [(&odd_rows[..], true), (&ODD_ROWS[11..14], false)] {
            fs::write(&path, file_with(odd_rows, delimiter)).unwrap();
            let config = config(&path, &options);

            let blocks = read(&config, None, true).await;
            assert_same_rows(&blocks, &read(&config, None, false).await);
            if has_blocks {
                assert!(
                    blocks.iter().any(|message| message.block().is_some()),
                    "{options}"
                );
                assert!(
                    blocks.iter().any(|message| message.unreadable().is_some()),
                    "{options}"
                );
            }
        }
    }
}

#[tokio::test]
async fn i3_reading_resumes_after_a_block() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("t.csv");
    fs::write(&path, file_with(&[ODD_ROWS[6]; 45], b',')).unwrap();
    let config = config(&path, &json!({}));

    let mut blocks = read(&config, None, true).await;
    assert!(blocks.iter().all(|message| message.block().is_some()));
    blocks.truncate(1);
    blocks.extend(read(&config, blocks[0].position.clone(), true).await);
    assert_same_rows(&blocks, &read(&config, None, false).await);
}

#[tokio::test]
async fn i12_types_and_warnings_are_those_of_a_single_pass_over_records() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("t.csv");
    fs::write(&path, file_with(&ODD_ROWS, b',')).unwrap();

    let mut profile = TableProfile::default();
    profile.delimiter = Some(b',');
    for record in read(&config(&path, &json!({"infer_types": false})), None, false).await {
        profile.add(&record).unwrap();
    }
    let expected = profile.finish(&InferenceOptions::default()).unwrap();

    let actual = typed::TypedRows::new(&config(&path, &json!({})))
        .infer()
        .await
        .unwrap()
        .table;
    assert_eq!(actual.schema, expected.schema);
    assert_eq!(actual.rows, expected.rows);
    assert!(!expected.warnings.is_empty());
    assert_eq!(json!(actual.warnings), json!(expected.warnings));
}
