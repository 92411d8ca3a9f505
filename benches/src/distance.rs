//! HTTP sinks and lookups against a service that is 100 ms away, limits its rate, or fails some
//! requests. The workflows set nothing but the key. The reference is the project's target.

mod parking;
mod service;

use std::{
    fs, io,
    path::Path,
    process::{Child, Command, Stdio},
    time::Duration,
};

use hermod_testkit::DelayingProxy;
use serde_json::{Value, json};

use crate::{binary, case::BenchCase, options::BenchOptions, report::BenchReport};
use service::{DistantService, FAILING_KEY, QUOTA, ServiceBehavior};

const ROUND_TRIP: Duration = Duration::from_millis(100);
const KEYS: u64 = 1000;
const TARGET: &str = "target";

/// The part of a workflow that calls the service.
#[derive(Clone, Copy)]
enum ServiceCaller {
    Sink,
    Lookup,
}

struct DistanceWorkload {
    caller: ServiceCaller,
    behavior: ServiceBehavior,
    rate_limit: Option<u64>,
    messages: u64,
}

pub(crate) fn run(options: &BenchOptions, report: &mut BenchReport) -> anyhow::Result<()> {
    use ServiceBehavior::{Failing, Healthy, Limited};
    use ServiceCaller::{Lookup, Sink};

    let binary = binary::find()?;
    let runtime = tokio::runtime::Runtime::new()?;
    let _entered = runtime.enter();
    let many = options.pick(5000, 20_000);
    let few = options.pick(150, KEYS);

    for (name, caller, behavior, rate_limit, messages, target) in [
        ("sink", Sink, Healthy, None, many, 150.0),
        ("sink-failing", Sink, Failing, None, many, 100.0),
        ("sink-quota", Sink, Limited, None, few, 25.0),
        ("sink-rate-limit", Sink, Limited, Some(QUOTA), few, 45.0),
        ("lookup", Lookup, Healthy, None, KEYS, 64.0),
        ("lookup-quota", Lookup, Limited, None, few, 25.0),
        ("lookup-rate-limit", Lookup, Limited, Some(QUOTA), few, 45.0),
    ] {
        if !options.is_selected(name) {
            continue;
        }
        let workload = DistanceWorkload {
            caller,
            behavior,
            rate_limit,
            messages,
        };
        let (unit, period) = match behavior {
            Limited => ("messages/s", Duration::from_secs(1)),
            _ => ("messages/round trip", ROUND_TRIP),
        };

        let mut case = BenchCase::new(name, unit, TARGET);
        for _ in 0..options.runs {
            let rate = workload.measure(&binary, report.fresh_dir()?.path())?;
            case.sample(TARGET, target);
            case.sample("hermod", rate * period.as_secs_f64());
        }
        report.add(&case)?;
    }

    if options.is_selected("sink-parking") {
        parking::run(&binary, options, report)?;
    }
    if options.is_selected("sink-parking-edit") {
        parking::run_with_edit(&binary, options, report)?;
    }
    Ok(())
}

impl DistanceWorkload {
    /// Returns the messages per second, from the first request to the last response.
    fn measure(&self, binary: &Path, dir: &Path) -> anyhow::Result<f64> {
        let service = DistantService::start(self.behavior);
        let proxy = DelayingProxy::to(service.port(), ROUND_TRIP);
        let input = std::path::absolute(dir.join("in.ndjson"))?;
        let lines: Vec<_> = (0..self.messages)
            .map(|n| json!({"n": n, "customer": n % KEYS}).to_string())
            .collect();
        fs::write(&input, lines.join("\n") + "\n")?;

        let expected = (0..self.messages)
            .filter(|n| self.behavior != ServiceBehavior::Failing || n % KEYS != FAILING_KEY)
            .count();
        let mut node = self.start_node(binary, dir, &input, proxy.port())?;
        let elapsed = service.wait_for(expected, false, |_| {});
        node.kill()?;
        node.wait()?;

        Ok(expected as f64 / (elapsed? + ROUND_TRIP).as_secs_f64())
    }

    fn start_node(&self, binary: &Path, dir: &Path, input: &Path, port: u16) -> io::Result<Child> {
        fs::write(
            dir.join("distance.json"),
            self.workflow(input, port).to_string(),
        )?;
        Command::new(binary)
            .current_dir(dir)
            .args(["run", "distance.json", "--port", "0", "--data-dir", "data"])
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
    }

    fn workflow(&self, input: &Path, port: u16) -> Value {
        let events = json!({"type": "file", "local_path": input});
        let url = format!("http://127.0.0.1:{port}");
        let limited = |mut caller: Value| {
            if let Some(limit) = self.rate_limit {
                caller["rate_limit"] = limit.into();
            }
            caller
        };

        match self.caller {
            ServiceCaller::Sink => json!({
                "edition": 2,
                "id": "distance",
                "shard_key": "customer",
                "source": events,
                "sink": limited(json!({"type": "http", "url": url})),
            }),
            ServiceCaller::Lookup => json!({
                "edition": 2,
                "id": "distance",
                "sources": {"events": events, "service": {"type": "http", "url": url}},
                "steps": [{"lookup": limited(json!({"source": "service", "keys": ["customer"], "path": "/{1}", "to": "found"}))}],
                "sink": {"type": "file", "filename": "out.ndjson"},
            }),
        }
    }
}
