//! Event-time windows over input that is read once and is not sorted by time.

use std::{fs, io::Write as _, path::Path, process::Stdio};

use serde_json::{Value, json};

use crate::{
    documents::{lines, write},
    process::{hermod, text},
};

/// Five days for each customer, sorted by customer, and long enough for many batches.
fn sales() -> String {
    let rows = (0..2000).map(|id| format!("{id},2026-01-0{}T10:00:00Z,10\n", id % 5 + 1));
    std::iter::once("id,at,amount\n".to_owned())
        .chain(rows)
        .collect()
}

fn daily_totals(directory: &Path, source: &Value, before: &[Value]) -> Vec<Value> {
    let compute = json!([{"function": "sum", "field": "amount", "to": "total"}]);
    let aggregate = json!({"aggregate": {"size": "24h", "time": "at", "compute": compute}});
    let steps = [before, &[aggregate]].concat();
    let sink = json!({"type": "file", "filename": "out.ndjson"});
    write(
        directory,
        "totals.json",
        &json!({"source": source, "steps": steps, "sink": sink}),
    );

    let mut process = hermod(directory)
        .args(["run", "totals.json", "--port=0"])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    if source["type"] == "stdin" {
        process
            .stdin
            .take()
            .unwrap()
            .write_all(sales().as_bytes())
            .unwrap();
    }
    let output = process.wait_with_output().unwrap();
    assert!(output.status.success(), "{}", text(&output.stderr));

    lines(&directory.join("out.ndjson"))
        .iter()
        .map(|line| line.parse::<Value>().unwrap()["total"].clone())
        .collect()
}

#[test]
fn i3_every_row_of_an_unsorted_file_is_counted() {
    let file = json!({"type": "file", "local_path": "sales.csv", "format": "csv", "mode": "once"});
    let pipe = json!({"type": "stdin", "format": "csv"});
    let relay = json!({"deduplicate": {"by": ["id"]}});

    for (source, before) in [(&file, vec![]), (&file, vec![relay]), (&pipe, vec![])] {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("sales.csv"), sales()).unwrap();
        let totals = daily_totals(directory.path(), source, &before);
        assert_eq!(totals, [4000; 5], "{source} {before:?}");
    }
}
