//! An outside program written against 24de0bc: a workflow in edition 2 gives each of its sinks its
//! own steps. It must compile and run unchanged.

use std::{error::Error, fs, path::PathBuf, time::Duration};

use hermod::{Buffer, Engine};
use serde_json::json;

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let directory = PathBuf::from(std::env::args_os().nth(1).ok_or("name a directory")?);
    let input = directory.join("orders.csv");
    let small = directory.join("small.ndjson");
    let large = directory.join("large.ndjson");
    fs::write(&input, "id,price\n1,5\n2,25\n")?;

    let document = json!({
        "edition": 2,
        "id": "orders",
        "source": {"type": "file", "local_path": input, "format": "csv", "mode": "once", "infer_types": true},
        "sinks": {
            "small": {"type": "file", "filename": small, "steps": [{"filter": "price <= 20"}]},
            "large": {"type": "file", "filename": large, "steps": [{"filter": "price > 20"}]},
        },
    });
    let engine = Engine::from_document(&document)?
        .buffer(Buffer::file(directory.join("buffer")))
        .start()
        .await?;

    let is_written = |path| fs::read_to_string(path).is_ok_and(|text| text.ends_with('\n'));
    for _ in 0..6000 {
        if is_written(&small) && is_written(&large) {
            break;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    engine.stop(Duration::from_mins(1)).await;

    assert_eq!(fs::read_to_string(&small)?, "{\"id\":1,\"price\":5}\n");
    assert_eq!(fs::read_to_string(&large)?, "{\"id\":2,\"price\":25}\n");
    Ok(())
}
