//! A network that drops, delays, reorders and duplicates messages, and can be partitioned.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_replication::{NodeAddress, NodeDirectory};
use hermod_storage::channel::{RpcChannel, RpcError, RpcRequest, RpcTopic};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use tokio::sync::oneshot;

use super::clock::{TICK, now};

/// How the network treats requests and responses. The default is perfect and instant.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LinkQuality {
    pub(crate) min_delay: Duration,
    pub(crate) max_delay: Duration,
    /// The probability that a message is lost. Half of the callers notice at once.
    pub(crate) loss: f64,
    /// The probability that a request arrives again, up to two seconds later.
    pub(crate) duplication: f64,
}

impl LinkQuality {
    pub(crate) fn with_delay(delay: Duration) -> Self {
        Self {
            min_delay: delay,
            max_delay: delay,
            ..Self::default()
        }
    }
}

/// Completes a call. If it is dropped, the call times out.
pub(super) type Reply = oneshot::Sender<Result<Bytes, String>>;

/// A request or a response in transit.
struct Packet {
    link: (usize, usize),
    payload: Payload,
    reply: Reply,
}

enum Payload {
    Request(RpcRequest),
    Response(Result<Bytes, String>),
}

/// The network between all nodes. Clones share it.
#[derive(Clone)]
pub(crate) struct SimNetwork(Arc<Mutex<NetworkState>>);

struct NetworkState {
    nodes: u64,
    rng: StdRng,
    quality: LinkQuality,
    /// The directions in which nothing arrives, each with whether the caller notices at once.
    cuts: BTreeMap<(usize, usize), bool>,
    /// The nodes whose messages are held back.
    held: BTreeSet<usize>,
    /// By arrival time and serial number.
    in_transit: BTreeMap<(Duration, u64), Packet>,
    sent: u64,
    bulk_requests: u64,
    /// The number of requests sent, by sender and kind of message.
    requests: BTreeMap<(usize, u8), u64>,
    handover_delay: Duration,
    /// When the latest request to take over arrives.
    handover_at: Option<Duration>,
}

/// Returns the variant index of a request's message, which follows the format byte and two varints.
fn message_kind(request: &RpcRequest) -> u8 {
    let (_, message) = postcard::take_from_bytes::<(u8, u64, u64)>(&request.body).unwrap();
    message[0]
}

pub(crate) const APPEND: u8 = 0;
pub(crate) const PROBE: u8 = 2;
const ELECT: u8 = 3;
pub(crate) const INSTALL: u8 = 6;

impl SimNetwork {
    pub(super) fn new(seed: u64, nodes: usize) -> Self {
        Self(Arc::new(Mutex::new(NetworkState {
            nodes: nodes as u64,
            rng: StdRng::seed_from_u64(seed),
            quality: LinkQuality::default(),
            cuts: BTreeMap::new(),
            held: BTreeSet::new(),
            in_transit: BTreeMap::new(),
            sent: 0,
            bulk_requests: 0,
            requests: BTreeMap::new(),
            handover_delay: Duration::ZERO,
            handover_at: None,
        })))
    }

    fn state(&self) -> MutexGuard<'_, NetworkState> {
        self.0.lock().unwrap()
    }

    pub(crate) fn set_quality(&self, quality: LinkQuality) {
        self.state().quality = quality;
    }

    /// Silently drops everything that one node sends to another.
    pub(crate) fn cut(&self, from: usize, to: usize) {
        self.state().cuts.insert((from, to), false);
    }

    /// Like [`cut`](Self::cut), but the calls fail at once.
    pub(crate) fn reset(&self, from: usize, to: usize) {
        self.state().cuts.insert((from, to), true);
    }

    /// Holds back everything that a node sends, until [`heal`](Self::heal).
    pub(crate) fn hold(&self, from: usize) {
        self.state().held.insert(from);
    }

    /// Ends all partitions.
    pub(crate) fn heal(&self) {
        let mut state = self.state();
        state.cuts.clear();
        state.held.clear();
    }

    /// Returns how many requests with segment data have been delivered.
    pub(crate) fn bulk_requests(&self) -> u64 {
        self.state().bulk_requests
    }

    /// Returns whether any node has acted as a leader yet.
    pub(crate) fn has_appended(&self) -> bool {
        self.state()
            .requests
            .keys()
            .any(|(_, kind)| *kind == APPEND)
    }

    /// Returns how many requests of a kind a node has sent.
    pub(crate) fn requests(&self, from: usize, kind: u8) -> u64 {
        self.state()
            .requests
            .get(&(from, kind))
            .copied()
            .unwrap_or(0)
    }

    /// Delays the requests with which a leader asks its successor to take over.
    pub(crate) fn delay_handovers(&self, delay: Duration) {
        self.state().handover_delay = delay;
    }

    /// Returns whether a request to take over arrives with the next tick.
    pub(crate) fn is_handover_imminent(&self) -> bool {
        self.state()
            .handover_at
            .is_some_and(|time| time <= now() + TICK)
    }

    pub(super) fn respond(
        &self,
        link: (usize, usize),
        result: Result<Bytes, String>,
        reply: Reply,
    ) {
        self.state().send(link, Payload::Response(result), reply);
    }

    /// Delivers the responses that are due, and returns the requests that are.
    pub(super) fn deliver(&self) -> Vec<(RpcRequest, Reply)> {
        let (mut guard, now) = (self.state(), now());
        let state = &mut *guard;
        let is_sendable = |_: &_, packet: &mut Packet| !state.held.contains(&packet.link.0);
        let mut requests = Vec::new();
        for (_, packet) in state.in_transit.extract_if(..(now, u64::MAX), is_sendable) {
            let is_lost = state.rng.random_bool(state.quality.loss);
            let cut = state.cuts.get(&packet.link).copied();
            let failure = cut.or_else(|| is_lost.then(|| state.rng.random()));
            match (failure, packet.payload) {
                (Some(true), _) => drop(packet.reply.send(Err("connection reset".to_owned()))),
                (Some(false), _) => {}
                (None, Payload::Response(result)) => drop(packet.reply.send(result)),
                (None, Payload::Request(request)) => {
                    state.bulk_requests += u64::from(request.topic == RpcTopic::RaftSnapshot);
                    requests.push((request, packet.reply));
                }
            }
        }
        requests
    }
}

impl NetworkState {
    fn send(&mut self, link: (usize, usize), payload: Payload, reply: Reply) {
        if let Payload::Request(request) = &payload
            && self.rng.random_bool(self.quality.duplication)
        {
            let delay = Duration::from_millis(self.rng.random_range(0..2000));
            let copy = Packet {
                link,
                payload: Payload::Request(request.clone()),
                reply: oneshot::channel().0,
            };
            self.enqueue(delay, copy);
        }
        let mut delay = (self.rng).random_range(self.quality.min_delay..=self.quality.max_delay);
        if let Payload::Request(request) = &payload {
            *self
                .requests
                .entry((link.0, message_kind(request)))
                .or_default() += 1;
            if message_kind(request) == ELECT {
                delay += self.handover_delay;
                self.handover_at = Some(now() + delay);
            }
        }
        let packet = Packet {
            link,
            payload,
            reply,
        };
        self.enqueue(delay, packet);
    }

    fn enqueue(&mut self, delay: Duration, packet: Packet) {
        self.sent += 1;
        self.in_transit.insert((now() + delay, self.sent), packet);
    }
}

#[async_trait]
impl RpcChannel for SimNetwork {
    async fn call(
        &self,
        address: &str,
        call: RpcRequest,
        timeout: Duration,
    ) -> Result<Bytes, RpcError> {
        let (reply, response) = oneshot::channel();
        let link = (call.from as usize, call.to as usize);
        self.state().send(link, Payload::Request(call), reply);
        let deadline = tokio::time::Instant::now() + timeout;
        let response = tokio::time::timeout_at(deadline, response).await;
        let result = if let Ok(Ok(result)) = response {
            result
        } else {
            tokio::time::sleep_until(deadline).await;
            Err("timed out".to_owned())
        };
        result.map_err(|reason| RpcError::Unknown {
            address: address.to_owned(),
            reason,
        })
    }
}

impl NodeDirectory for SimNetwork {
    fn address(&self, node: u64) -> Option<NodeAddress> {
        Some(NodeAddress {
            cluster: 1,
            address: format!("node-{node}"),
        })
    }

    fn nodes(&self) -> Vec<u64> {
        (0..self.state().nodes).collect()
    }
}
