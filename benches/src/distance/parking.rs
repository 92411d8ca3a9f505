//! One of 1,000 keys always fails, and has a third of all messages. The reference is the same input
//! without that key.

use std::{
    fs::{self, File},
    io::{BufWriter, Write as _},
    path::Path,
    process::{Command, Stdio},
};

use anyhow::Context as _;
use hermod_testkit::DelayingProxy;
use rand::distr::{Alphanumeric, SampleString as _};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;

use super::{
    DistanceWorkload, KEYS, ROUND_TRIP, ServiceCaller,
    service::{DistantService, FAILING_KEY, ServiceBehavior},
};
use crate::{case::BenchCase, options::BenchOptions, report::BenchReport};

const MESSAGE_BYTES: usize = 10_000;
const USUAL: &str = "no-failing-key";
const FIRST_HALF: &str = "first-half";

struct ParkingSample {
    messages_per_second: f64,
    /// The peak in each half of the run.
    memory_mb: [f64; 2],
}

pub(super) fn run(
    binary: &Path,
    options: &BenchOptions,
    report: &mut BenchReport,
) -> anyhow::Result<()> {
    let healthy_messages = options.pick(10_000, 100_000) * 2 / 3;
    let mut rate = BenchCase::new("sink-parking", "messages/s", USUAL);
    let mut memory = BenchCase::new("sink-parking-memory", "MB", FIRST_HALF);

    for _ in 0..options.runs {
        let usual = measure(
            binary,
            report.fresh_dir()?.path(),
            healthy_messages,
            ServiceBehavior::Healthy,
        )?;
        let parked = measure(
            binary,
            report.fresh_dir()?.path(),
            healthy_messages,
            ServiceBehavior::FailingOneKey,
        )?;
        rate.sample(USUAL, usual.messages_per_second);
        rate.sample("hermod", parked.messages_per_second);
        memory.sample(FIRST_HALF, parked.memory_mb[0]);
        memory.sample("second-half", parked.memory_mb[1]);
    }
    report.add(&rate)?;
    report.add(&memory)
}

/// Halfway through, the workflow gets a new version of a step that reads the key.
pub(super) fn run_with_edit(
    binary: &Path,
    options: &BenchOptions,
    report: &mut BenchReport,
) -> anyhow::Result<()> {
    let healthy_messages = options.pick(10_000, 100_000) * 2 / 3;
    let mut rate = BenchCase::new("sink-parking-edit", "messages/s", USUAL);
    for _ in 0..options.runs {
        for (subject, behavior) in [
            (USUAL, ServiceBehavior::Healthy),
            ("hermod", ServiceBehavior::FailingOneKey),
        ] {
            let dir = report.fresh_dir()?;
            rate.sample(
                subject,
                measure_edit(binary, dir.path(), healthy_messages, behavior)?,
            );
        }
    }
    report.add(&rate)
}

fn measure_edit(
    binary: &Path,
    dir: &Path,
    messages: usize,
    behavior: ServiceBehavior,
) -> anyhow::Result<f64> {
    let input = std::path::absolute(dir.join("in.ndjson"))?;
    write_input(&input, messages, behavior)?;
    let service = DistantService::start(behavior);
    let proxy = DelayingProxy::to(service.port(), ROUND_TRIP);
    let mut workflow = sink_workload(messages, behavior).workflow(&input, proxy.port());
    let mut save = |greeting: &str| {
        workflow["steps"] =
            json!([{"mapping": format!(".title = \"{greeting} \" + to_string!(.customer)")}]);
        fs::write(dir.join("workflows/distance.json"), workflow.to_string())
    };

    fs::create_dir(dir.join("workflows"))?;
    save("Dear")?;
    let mut node = Command::new(binary)
        .current_dir(dir)
        .args([
            "serve",
            "--workflows=workflows",
            "--port=0",
            "--grpc-port=off",
            "--data-dir=data",
        ])
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()?;
    let mut edited = Ok(());
    let elapsed = service.wait_for(messages, true, |count| {
        if count == messages / 2 {
            edited =
                save("Hello").and_then(|()| Ok(kill_process(Pid::from_child(&node), Signal::HUP)?));
        }
    });
    node.kill()?;
    node.wait()?;

    edited?;
    Ok(messages as f64 / (elapsed? + ROUND_TRIP).as_secs_f64())
}

fn sink_workload(messages: usize, behavior: ServiceBehavior) -> DistanceWorkload {
    DistanceWorkload {
        caller: ServiceCaller::Sink,
        behavior,
        rate_limit: None,
        messages: messages as u64,
    }
}

fn measure(
    binary: &Path,
    dir: &Path,
    messages: usize,
    behavior: ServiceBehavior,
) -> anyhow::Result<ParkingSample> {
    let input = std::path::absolute(dir.join("in.ndjson"))?;
    write_input(&input, messages, behavior)?;
    let service = DistantService::start(behavior);
    let proxy = DelayingProxy::to(service.port(), ROUND_TRIP);
    let workload = sink_workload(messages, behavior);

    let mut node = workload.start_node(binary, dir, &input, proxy.port())?;
    let mut peaks = [None; 2];
    let elapsed = service.wait_for(messages, false, |count| {
        if count.is_multiple_of(200) {
            let peak = &mut peaks[2 * count / messages];
            *peak = heap_kib(node.id()).max(*peak);
        }
    });
    node.kill()?;
    node.wait()?;

    let to_mb = |kib: Option<u64>| {
        kib.map(|kib| kib as f64 * 1024.0 / 1e6)
            .context("the node has exited")
    };
    Ok(ParkingSample {
        messages_per_second: messages as f64 / (elapsed? + ROUND_TRIP).as_secs_f64(),
        memory_mb: [to_mb(peaks[0])?, to_mb(peaks[1])?],
    })
}

fn write_input(
    path: &Path,
    healthy_messages: usize,
    behavior: ServiceBehavior,
) -> anyhow::Result<()> {
    let mut file = BufWriter::new(File::create(path)?);
    let numbers = (0..u64::MAX).filter(|n| n % KEYS != FAILING_KEY);
    for (index, number) in numbers.take(healthy_messages).enumerate() {
        let adds_failing = behavior == ServiceBehavior::FailingOneKey && index.is_multiple_of(2);
        for n in adds_failing
            .then_some(FAILING_KEY)
            .into_iter()
            .chain([number])
        {
            // Random text, so that the log cannot compress it.
            let text = Alphanumeric.sample_string(&mut rand::rng(), MESSAGE_BYTES);
            writeln!(
                file,
                r#"{{"n":{n},"customer":{},"text":"{text}"}}"#,
                n % KEYS
            )?;
        }
    }
    Ok(file.into_inner()?.sync_all()?)
}

fn heap_kib(pid: u32) -> Option<u64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let line = status
        .lines()
        .find_map(|line| line.strip_prefix("RssAnon:"))?;
    line.split_whitespace().next()?.parse().ok()
}
