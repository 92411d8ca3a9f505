//! The workflows under test.

use std::time::{Duration, Instant};

use anyhow::ensure;
use serde_json::{Value, json};

use super::{
    ClusterTestOptions, FaultKind, OPERATION_TIMEOUT, REGISTERS, TestedBuffer,
    client::ChaosApiClient,
    consumers::{MESSAGES_PER_KEY, QUEUE, SECRET},
    database::SinkDatabase,
    registers,
};

/// Messages per second from the generator source.
const GENERATED_RATE: u64 = 50;

/// Starts the workflows `pushed` and `generated`, and creates the registers.
pub(super) fn create(
    client: &mut ChaosApiClient,
    database: &dyn SinkDatabase,
    options: &ClusterTestOptions,
) -> anyhow::Result<()> {
    let buffer = options.buffer;
    let webhook =
        json!({"id": "hook", "type": "webhook", "config": {"path": "chaos", "key_field": "key"}});
    let rate = options.pace().rate(GENERATED_RATE);
    let generator =
        json!({"id": "made", "type": "generator", "config": {"rate": rate, "size": 100}});
    let mut start = |id: &str, acknowledge: &str, source: Value| {
        let mut workflow = workflow(id, acknowledge, &source["id"], id);
        workflow["buffer"] = json!({"type": buffer});
        let mut bundle =
            json!({"workflow": workflow, "sources": [source], "sinks": [database.sink(id)]});
        if options.has_consumers() && id == "pushed" {
            add_queue(&mut bundle);
        }
        if options.faults.contains(&FaultKind::RestoreTarget) && id == "pushed" {
            bundle["workflow"]["keep"] = json!({"for": "2m"});
            bundle["sinks"][0]["on_target_loss"] = "heal".into();
        }
        client.post("/api/workflows/import", &bundle)?;
        client.post(&format!("/api/workflows/{id}/start"), &json!({}))
    };
    start("pushed", "durable", webhook)?;
    let started = Instant::now();
    // The sink creates its offset table when it opens, before any message is pushed.
    while !database.install_offset_trigger()? {
        ensure!(
            started.elapsed() < OPERATION_TIMEOUT,
            "timed out waiting for the sink to open"
        );
        std::thread::sleep(Duration::from_millis(50));
    }
    // At `durable`, only the cluster buffer takes the source position to the next owner (I2).
    let acknowledge = match buffer {
        TestedBuffer::Cluster => "durable",
        TestedBuffer::File => "delivered",
    };
    start("generated", acknowledge, generator)?;
    for register in 0..REGISTERS {
        let id = registers::name(register);
        let mut workflow = workflow(&id, "delivered", &"made".into(), "generated");
        workflow["description"] = "0".into();
        client.post("/api/workflows", &workflow)?;
    }
    Ok(())
}

fn workflow(id: &str, acknowledge: &str, source: &Value, sink: &str) -> Value {
    json!({
        "id": id,
        "name": id,
        "acknowledge": acknowledge,
        "nodes": [
            {"id": "in", "type": "source", "ref_id": source},
            {"id": "out", "type": "sink", "ref_id": sink},
        ],
        "edges": [{"id": "e1", "source_id": "in", "target_id": "out"}],
    })
}

fn add_queue(bundle: &mut Value) {
    for (pointer, item) in [
        (
            "/sinks",
            json!({"id": QUEUE, "type": "queue", "config": {"name": QUEUE, "secret": SECRET, "messages_per_key": MESSAGES_PER_KEY}}),
        ),
        (
            "/workflow/nodes",
            json!({"id": QUEUE, "type": "sink", "ref_id": QUEUE}),
        ),
        (
            "/workflow/edges",
            json!({"id": "e2", "source_id": "in", "target_id": QUEUE}),
        ),
    ] {
        bundle
            .pointer_mut(pointer)
            .and_then(Value::as_array_mut)
            .expect("the bundle has this list")
            .push(item);
    }
}
