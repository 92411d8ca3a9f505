//! Protection against CSV formula injection.

use super::*;

async fn write_and_read(settings: FileSinkSettings, payloads: &[&str]) -> String {
    let path = PathBuf::from(&settings.filename);
    let mut sink = FileAppender::open(settings, context()).await.unwrap();
    assert_eq!(
        sink.write(&batch(payloads)).await.unwrap(),
        SinkWriteResult::All
    );
    sink.close().await.unwrap();
    text(&path)
}

#[tokio::test]
async fn formulas_are_escaped_and_numbers_are_not() {
    let (_directory, path) = temp_output();
    let settings = FileSinkSettings {
        format: FileFormat::Csv,
        ..FileSinkSettings::new(path.to_str().unwrap())
    };
    let row = r#"{"=a": "=1+1", "b": -5, "c": "-5", "d": "+49 170 123", "e": "@x,\"y\""}"#;
    let line = "'=1+1,-5,-5,+49 170 123,\"'@x,\"\"y\"\"\"\n";
    let header = "'=a,b,c,d,e\n";
    assert_eq!(
        write_and_read(settings.clone(), &[row]).await,
        format!("{header}{line}")
    );
    // On reopening, the escaped header still matches the column names.
    let reopened = write_and_read(settings.clone(), &[row]).await;
    assert_eq!(reopened, format!("{header}{line}{line}"));
    let unguarded_settings = FileSinkSettings {
        columns: ["=a", "b", "c", "d", "e"].map(str::to_owned).to_vec(),
        guard_formulas: false,
        ..settings
    };
    let unescaped = line.replace('\'', "");
    let unguarded = write_and_read(unguarded_settings, &[row]).await;
    assert_eq!(unguarded, format!("{header}{line}{line}{unescaped}"));
}

#[test]
fn formula_guard_is_on_for_new_sinks_and_off_for_stored_ones() {
    let schema = SinkEntry::of::<FileAppender>().schema();
    let stored = json!({"type": "file", "config": {"filename": "a", "format": "csv"}});
    let is_guarded = |document: &serde_json::Map<_, _>| {
        let settings = validate::<FileSinkSettings>(&schema, &document["config"]);
        settings.unwrap().guard_formulas
    };
    let mut document = stored.as_object().unwrap().clone();
    assert!(!is_guarded(&document));
    hermod_sdk::apply_new_defaults(&mut document, &schema, stored.as_object());
    assert!(!is_guarded(&document));
    hermod_sdk::apply_new_defaults(&mut document, &schema, None);
    assert!(is_guarded(&document));
    assert!(!FileSinkSettings::from(FileSinkConfig::new("a")).guard_formulas);
}
