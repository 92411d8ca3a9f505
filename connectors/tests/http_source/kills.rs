//! Injects every kind of interruption at random points while a list grows, and checks that each
//! record is read exactly once.
//!
//! `make sweep-http` runs more seeds. The seed determines a run, except for how the server and its
//! clients interleave.

use hermod_sdk::{ErrorPolicy, ReadLimit};
use hermod_testkit::{MockHttpAction, SweepRng, sweep_seeds};
use serde_json::json;

use super::{MockRecords, config, open, parameter, reply};

/// Number of seeds in a regular test run.
const RUNS: u64 = 1;
/// Number of records per run.
const RECORDS: usize = 1000;

async fn sweep(seed: u64) {
    let mut rng = SweepRng::of(seed);
    let records = MockRecords::default();
    let table = records.clone();
    let mut fault_rng = SweepRng::of(seed + 1000);
    let mut server = hermod_testkit::MockHttpServer::start_with(move |request| {
        match fault_rng.roll(20) {
            0 => return MockHttpAction::Close,
            1 => return MockHttpAction::status(503).with_header("Retry-After", "0"),
            2 => return MockHttpAction::status(200),
            _ => {}
        }
        let since = parameter(request, "since").unwrap_or_default();
        let is_recent = |record: &serde_json::Value| record["at"].as_str() >= Some(&*since);
        let matching: Vec<_> = table.all().into_iter().filter(is_recent).collect();
        let skip = parameter(request, "after").map_or(0, |text| text.parse().unwrap());
        let page: Vec<_> = matching.iter().skip(skip).take(100).collect();
        let next = (skip + 100 < matching.len()).then_some(skip + 100);
        reply(&json!({"data": page, "next": next}))
    });
    let overrides = json!({
        "data_path": "data", "id": "id",
        "changes": {"field": "at", "parameter": "since", "lag_ms": 3000, "ascending": seed.is_multiple_of(2)},
        "pages": {"type": "cursor", "path": "next", "parameter": "after"},
    });
    let config = config(&server, &overrides);
    let (mut produced, mut ids, mut position) = (0, Vec::new(), None);
    while ids.len() < RECORDS {
        let mut reader = open(&config, position.clone()).await;
        loop {
            for _ in 0..(1 + rng.roll(200)).min((RECORDS - produced) as u64) {
                let second = produced / 10;
                let timestamp = format!("2026-12-20T10:{:02}:{:02}Z", second / 60, second % 60);
                records.add(json!({"id": produced, "at": timestamp}));
                produced += 1;
            }
            let limit = ReadLimit {
                messages: 1 + rng.roll(150) as usize,
                bytes: 1 << 20,
            };
            match reader.read_with_limit(limit).await {
                Ok(messages) => {
                    let id = |message: hermod_sdk::Message| message.key.unwrap();
                    ids.extend(messages.unwrap().into_iter().map(id));
                    position.clone_from(&reader.position);
                }
                Err(error) => {
                    let report = error.report();
                    assert_eq!(
                        error.kind().policy(),
                        ErrorPolicy::Pause,
                        "seed {seed}: {report}"
                    );
                    break;
                }
            }
            if ids.len() >= RECORDS || rng.roll(6) == 0 {
                break;
            }
            if rng.roll(6) == 0 {
                server.restart();
            }
        }
    }
    let expected: Vec<_> = (0..RECORDS)
        .map(|id| bytes::Bytes::from(id.to_string()))
        .collect();
    assert_eq!(ids, expected, "seed {seed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn each_record_is_read_once_after_any_interruption() {
    let seeds = sweep_seeds(RUNS);
    for seed in seeds.clone() {
        println!("seed {seed}");
        sweep(seed).await;
    }
    println!("seeds {seeds:?}");
}
