//! Findings about a file's format that are reported before it is read.

use serde_json::{Value, json};

use super::*;

async fn first_finding(text: &[u8], format: RecordFormat) -> String {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("orders");
    fs::write(&path, text).unwrap();
    let config = json!({"local_path": path, "format": format});
    let config = serde_json::from_value(config).unwrap();
    let findings = LocalFilesSource::findings(&config).await.unwrap();
    findings[0].split_once("`: ").unwrap().1.to_owned()
}

#[tokio::test]
async fn each_detected_setting_names_its_override_key() {
    let csv = b"Orders\r\n\r\nid;name;total\r\n1;M\xfcller;1.234,56\r\n2;Caf\xe9;99,90\r\n";
    let finding = first_finding(csv, RecordFormat::Csv).await;
    assert_eq!(
        finding,
        "windows-1252 (`encoding`), fields separated by semicolons (`delimiter`), \
         numbers with a decimal comma (`decimal_comma`), header on line 3 (`header_line`)"
    );
    let schema: Value = schemars::schema_for!(LocalFilesConfig).into();
    for key in finding.split('`').skip(1).step_by(2) {
        assert!(schema["properties"].get(key).is_some(), "{key}");
    }
}

#[tokio::test]
async fn reports_csv_file_configured_as_json() {
    let finding = first_finding(b"id;name\n1;Ann\n", RecordFormat::Ndjson).await;
    assert!(
        finding.contains("not JSON") && finding.ends_with("(`format`)"),
        "{finding}"
    );
    let finding = first_finding(b"\n{\"id\": 1}\n{\"id\": 2}\n", RecordFormat::Ndjson).await;
    assert!(
        finding.ends_with("one value per line (`json_layout`)"),
        "{finding}"
    );
}
