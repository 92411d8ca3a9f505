//! Sends stamped messages at a steady rate, and measures when they arrive.

use std::{
    collections::HashSet,
    sync::mpsc,
    thread,
    time::{Duration, Instant},
};

use anyhow::Context as _;
use tokio::runtime::{Builder, Runtime};

use crate::{case::BenchCase, options::BenchOptions};

/// Messages per second.
const RATES: [u32; 2] = [200, 2000];

/// Time without any arrival after which a message counts as lost.
const STALL_TIMEOUT: Duration = Duration::from_mins(1);

/// When a message was sent, in microseconds since the probe was created.
pub(super) type Stamp = i64;

/// Takes the messages that have arrived.
#[derive(Clone)]
pub(super) struct Arrivals(mpsc::Sender<(Stamp, Instant)>);

impl Arrivals {
    /// Records the field `sent` of each JSON object in a text.
    pub(super) fn record(&self, text: &str) {
        let now = Instant::now();
        for rest in text.split("\"sent\":").skip(1) {
            let digits = rest.split(|c: char| !c.is_ascii_digit()).next();
            if let Some(stamp) = digits.and_then(|digits| digits.parse().ok()) {
                // The workload may have ended.
                self.0.send((stamp, now)).ok();
            }
        }
    }
}

pub(super) struct LatencyProbe<'a> {
    workload: &'static str,
    options: &'a BenchOptions,
    pub(super) runtime: Runtime,
    pub(super) arrivals: Arrivals,
    arrived: mpsc::Receiver<(Stamp, Instant)>,
    origin: Instant,
    pub(super) cases: Vec<BenchCase>,
}

impl<'a> LatencyProbe<'a> {
    pub(super) fn new(workload: &'static str, options: &'a BenchOptions) -> anyhow::Result<Self> {
        let (sender, arrived) = mpsc::channel();
        Ok(Self {
            workload,
            options,
            runtime: Builder::new_multi_thread()
                .worker_threads(1)
                .enable_all()
                .build()?,
            arrivals: Arrivals(sender),
            arrived,
            origin: Instant::now(),
            cases: Vec::new(),
        })
    }

    /// Measures a subject at each rate. The first subject is the reference. `send` gets a message's
    /// number and stamp.
    pub(super) fn measure<F>(
        &mut self,
        subject: &'static str,
        send: impl Fn(usize, Stamp) -> F,
    ) -> anyhow::Result<()>
    where
        F: Future<Output = anyhow::Result<()>> + Send + 'static,
    {
        let seconds = self.options.pick(1, 5);
        // The first message waits for the subject to start, and the next warm it up.
        self.latencies(1, 1, &send)?;
        self.latencies(RATES[1], seconds, &send)?;

        for rate in RATES {
            let latencies = self.latencies(rate, seconds, &send)?;
            for percentile in [50, 99] {
                let latency = latencies[latencies.len() * percentile / 100];
                let name = format!("{}-{rate}-p{percentile}", self.workload);
                self.case(name, subject)
                    .sample(subject, latency.as_secs_f64() * 1e3);
            }
        }
        Ok(())
    }

    fn case(&mut self, name: String, reference: &'static str) -> &mut BenchCase {
        let index = self
            .cases
            .iter()
            .position(|case| case.workload() == name)
            .unwrap_or(self.cases.len());
        if index == self.cases.len() {
            self.cases
                .push(BenchCase::new(name.leak(), "ms", reference));
        }
        &mut self.cases[index]
    }

    /// Returns the sorted latencies of one round. No message waits for the answer to an earlier one.
    fn latencies<F>(
        &self,
        rate: u32,
        seconds: u32,
        send: impl Fn(usize, Stamp) -> F,
    ) -> anyhow::Result<Vec<Duration>>
    where
        F: Future<Output = anyhow::Result<()>> + Send + 'static,
    {
        let started = Instant::now();
        let mut requests = Vec::new();
        let mut missing = HashSet::new();
        let mut stamp = 0;
        for number in 0..rate * seconds {
            let due = Duration::from_secs(number.into()) / rate;
            thread::sleep(due.saturating_sub(started.elapsed()));
            stamp = (self.origin.elapsed().as_micros() as Stamp).max(stamp + 1);
            missing.insert(stamp);
            requests.push(self.runtime.spawn(send(number as usize, stamp)));
        }
        for request in requests {
            self.runtime.block_on(request)??;
        }

        let mut latencies = Vec::new();
        while !missing.is_empty() {
            let (stamp, arrived_at) = self
                .arrived
                .recv_timeout(STALL_TIMEOUT)
                .with_context(|| format!("{} messages did not arrive", missing.len()))?;
            if missing.remove(&stamp) {
                latencies.push(arrived_at - (self.origin + Duration::from_micros(stamp as u64)));
            }
        }
        latencies.sort();
        Ok(latencies)
    }
}
