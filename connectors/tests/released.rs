//! Checks that public types still work the way programs written against a released version use
//! them.

use hermod_connectors::{
    FilePosition, FileSource, FileSourceConfig, LocalFilesConfig, OversizedRecordPolicy, ReadMode,
    RecordFormat, source,
};
use hermod_sdk::{
    ConfigProblems, ConnectorConfig, Position, ReadLimit, ReadOutcome, Source, SourceConnector,
    SourceContext,
};
use serde_json::to_value;

fn connector_kind<T: SourceConnector<Config = FileSourceConfig>>() -> &'static str {
    T::SPEC.kind
}

#[test]
fn file_source_config_builds_as_struct_literal_and_keeps_its_meaning() {
    let config = FileSourceConfig {
        local_path: "orders.csv".to_owned(),
        pattern: None,
        format: RecordFormat::Csv,
        mode: ReadMode::Once,
        delimiter: ",".to_owned(),
        has_header: true,
        columns: Vec::new(),
        null_if_empty: false,
        key_field: None,
        line_bytes_max: 1 << 20,
        oversized: OversizedRecordPolicy::Stop,
        poll_interval_ms: 250,
        rotate_wait_ms: 2000,
    };
    let mut problems = ConfigProblems::default();
    config.check(&mut problems);
    assert!(problems.is_empty(), "{problems}");
    assert_eq!(connector_kind::<FileSource>(), "file");
    // Stored workflows use the same keys as this type.
    let serialized = to_value(&config).unwrap();
    source("file")
        .unwrap()
        .configure(&serialized)
        .map(drop)
        .unwrap();
    let converted = to_value(LocalFilesConfig::from(config)).unwrap();
    assert_eq!(converted["delimiter"], serialized["delimiter"]);
}

async fn read_after(
    config: &FileSourceConfig,
    position: Option<Position>,
) -> Option<(Vec<String>, Position)> {
    let cx = SourceContext {
        workflow: "w".into(),
        source: "s".into(),
        generation: 7,
    };
    let limit = ReadLimit {
        messages: 2,
        bytes: 1 << 20,
    };
    let source = FileSource::open(config.clone(), position, cx).await;
    let ReadOutcome::Batch(batch) = source.unwrap().read(limit).await.unwrap() else {
        return None;
    };
    let payloads = batch.messages.iter();
    let payloads =
        payloads.map(|message| String::from_utf8_lossy(&message.payload.bytes()).into_owned());
    Some((payloads.collect(), batch.position))
}

#[tokio::test]
async fn file_source_position_is_offset_in_one_file_and_resumes_after_it() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("a.csv");
    std::fs::write(&path, "n;m\n1;2\n3;4\n5;6\n").unwrap();
    let mut config = FileSourceConfig::new(path.to_str().unwrap());
    config.format = RecordFormat::Csv;
    config.delimiter = ";".to_owned();
    config.mode = ReadMode::Once;
    let (mut position, mut rows) = (None, Vec::new());
    while let Some((payloads, next)) = read_after(&config, position.take()).await {
        let file_position: <FileSource as SourceConnector>::At =
            next.decode::<FilePosition>().unwrap();
        assert!(file_position.offset > 4, "{file_position:?}");
        rows.extend(payloads);
        position = Some(next);
    }
    let row = |n: u32| format!(r#"{{"n":"{n}","m":"{}"}}"#, n + 1);
    assert_eq!(rows, [1, 3, 5].map(row));
}
