//! An outside program written against 1c3eaaa: a workflow in the short form reads a CSV file with
//! inferred types, and filters it. It must compile and run unchanged.

use std::{error::Error, fs, path::PathBuf, time::Duration};

use hermod::{Buffer, Engine};
use serde_json::json;

const EXPECTED: &str = "{\"id\":2,\"price\":25}\n{\"id\":3,\"price\":100}\n";

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let directory = PathBuf::from(std::env::args_os().nth(1).ok_or("name a directory")?);
    let input = directory.join("orders.csv");
    let output = directory.join("large.ndjson");
    fs::write(&input, "id;price\n1;5\n2;25\n3;100\n")?;

    let document = json!({
        "id": "orders",
        "source": {"type": "file", "local_path": input, "format": "csv", "mode": "once", "infer_types": true},
        "steps": [{"filter": ".price > 20"}],
        "sink": {"type": "file", "filename": output},
    });
    let engine = Engine::from_document(&document)?
        .buffer(Buffer::file(directory.join("buffer")))
        .start()
        .await?;

    for _ in 0..6000 {
        if fs::read_to_string(&output).is_ok_and(|text| text.lines().count() >= 2) {
            break;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    engine.stop(Duration::from_mins(1)).await;

    assert_eq!(fs::read_to_string(&output)?, EXPECTED);
    Ok(())
}
