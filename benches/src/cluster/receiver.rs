//! The target of the workflows' `http` sinks. It discards the messages and keeps one bit per ID.
//!
//! An ID has the form `SERIES-NUMBER`. Every load run sends its own series.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use http::{Request, Response};
use http_body_util::{BodyExt as _, Empty};
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use tokio::{net::TcpListener, task::JoinSet, time::sleep};

/// Response time of a throttled receiver. A sink then delivers about 2.5 MB/s.
const THROTTLED_RESPONSE_TIME: Duration = Duration::from_millis(200);

/// Time without any delivery after which missing messages count as lost.
const STALL_TIMEOUT: Duration = Duration::from_mins(1);

/// The series of the messages from a `generator` source, which have an index instead of an ID.
pub(super) const GENERATED_SERIES: &str = "generated";

/// A running receiver.
pub(super) struct Receiver {
    port: u16,
    state: SharedState,
    _task: JoinSet<()>,
}

#[derive(Clone, Default)]
struct SharedState(Arc<Mutex<ReceiverState>>);

#[derive(Default)]
struct ReceiverState {
    series: HashMap<String, ReceivedSeries>,
    /// Messages in all series, including duplicates.
    total: u64,
    is_throttled: bool,
    /// When the newest connection that carried a message was accepted, and when its first one
    /// arrived.
    newest_connection: Option<(Instant, Instant)>,
}

#[derive(Default)]
struct ReceivedSeries {
    seen: Vec<u64>,
    distinct: u64,
    total: u64,
}

impl Receiver {
    pub(super) async fn start() -> anyhow::Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let port = listener.local_addr()?.port();
        let (state, mut task) = (SharedState::default(), JoinSet::new());
        task.spawn(serve(listener, state.clone()));
        Ok(Self {
            port,
            state,
            _task: task,
        })
    }

    pub(super) fn url(&self) -> String {
        format!("http://127.0.0.1:{}/", self.port)
    }

    /// Slows the receiver down, so that a backlog builds up while delivery continues.
    pub(super) fn set_throttled(&self, is_throttled: bool) {
        self.state.lock().is_throttled = is_throttled;
    }

    /// Returns the number of messages received in a series, including duplicates.
    pub(super) fn total(&self, series: &str) -> u64 {
        self.state
            .lock()
            .series
            .get(series)
            .map_or(0, |series| series.total)
    }

    /// Returns when a sink that connected after `time` delivered its first message.
    pub(super) fn first_delivery_after(&self, time: Instant) -> Option<Instant> {
        let (accepted, delivered) = self.state.lock().newest_connection?;
        (accepted > time).then_some(delivered)
    }

    /// I1: waits until `acknowledged` distinct messages of a series have arrived.
    pub(super) async fn verify(&self, series: &str, acknowledged: u64) -> anyhow::Result<()> {
        let (mut total, mut progressed) = (0, Instant::now());
        loop {
            let (distinct, new_total) = {
                let state = self.state.lock();
                (
                    state.series.get(series).map_or(0, |series| series.distinct),
                    state.total,
                )
            };
            if distinct >= acknowledged {
                return Ok(());
            }
            if new_total > total {
                (total, progressed) = (new_total, Instant::now());
            }
            ensure!(
                progressed.elapsed() < STALL_TIMEOUT,
                "{acknowledged} messages of `{series}` were acknowledged, but {distinct} arrived"
            );
            sleep(Duration::from_millis(20)).await;
        }
    }
}

impl SharedState {
    fn lock(&self) -> MutexGuard<'_, ReceiverState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ReceiverState {
    fn record(&mut self, body: &str) -> anyhow::Result<()> {
        for line in body.lines() {
            let (name, number) = parse_id(line).context("a message has no valid ID")?;
            let series = self.series.entry(name.to_owned()).or_default();
            let (word, bit) = (number as usize / 64, 1 << (number % 64));
            if series.seen.len() <= word {
                series.seen.resize(word + 1, 0);
            }
            series.distinct += u64::from(series.seen[word] & bit == 0);
            series.seen[word] |= bit;
            series.total += 1;
            self.total += 1;
        }
        Ok(())
    }
}

fn parse_id(line: &str) -> Option<(&str, u32)> {
    if let Some(rest) = line.strip_prefix(r#"{"index":"#) {
        return Some((GENERATED_SERIES, rest.split_once(',')?.0.parse().ok()?));
    }
    let (id, _) = line.strip_prefix(r#"{"id":""#)?.split_once('"')?;
    let (series, number) = id.rsplit_once('-')?;
    Some((series, number.parse().ok()?))
}

async fn serve(listener: TcpListener, state: SharedState) {
    let mut connections = JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        let (state, accepted) = (state.clone(), Instant::now());
        let service = service_fn(move |request| receive(request, state.clone(), accepted));
        connections.spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
        while connections.try_join_next().is_some() {}
    }
}

async fn receive(
    request: Request<Incoming>,
    state: SharedState,
    accepted: Instant,
) -> anyhow::Result<Response<Empty<Bytes>>> {
    let body = request.into_body().collect().await?.to_bytes();
    let is_throttled = {
        let mut state = state.lock();
        state.record(std::str::from_utf8(&body)?)?;
        let is_newest = state
            .newest_connection
            .is_none_or(|(newest, _)| accepted > newest);
        if is_newest && !body.is_empty() {
            state.newest_connection = Some((accepted, Instant::now()));
        }
        state.is_throttled
    };
    if is_throttled {
        sleep(THROTTLED_RESPONSE_TIME).await;
    }
    Ok(Response::new(Empty::new()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duplicates_and_other_series_do_not_replace_a_missing_message() {
        let mut state = ReceiverState::default();
        let lines = ["a-b-0", "a-b-64", "a-b-64", "c-1"].map(|id| format!("{{\"id\":\"{id}\"}}\n"));
        state.record(&lines.concat()).unwrap();
        let series = &state.series["a-b"];
        assert_eq!((series.distinct, series.total, state.total), (2, 3, 4));
        assert!(state.record("{}").is_err());
    }
}
