//! A web service that is slow and fails per key. Messages are known by their numbers.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use async_trait::async_trait;
use hermod_sdk::{
    Batch, ConnectorError, ConnectorSpec, DeliveryGuarantee, ErrorKind, Message, RequestFailure,
    RequestUnit, Sink, SinkCapabilities, SinkContext, SinkFactory, SinkWriteResult,
    internal::QueueSettings,
};

use crate::kit::{MemorySink, OpenFuture};

type ServiceResponder = Box<dyn FnMut(&[usize]) -> Option<RequestFailure> + Send>;

#[derive(Clone)]
pub(super) struct KeyedService {
    unit: RequestUnit,
    /// A message's key is its number modulo this.
    pub(super) keys: usize,
    state: Arc<Mutex<KeyedServiceState>>,
    /// If set, consumers pull the messages, and the service gets those that they delete.
    pub(super) queue: Option<QueueSettings>,
    /// If set, all messages whose payload has this text stay in one order, whatever their keys.
    pub(super) shared_by: Option<&'static str>,
}

#[derive(Default)]
pub(super) struct KeyedServiceState {
    responder: Option<ServiceResponder>,
    pub(super) requests: Vec<Vec<usize>>,
    pub(super) accepted: Vec<usize>,
    /// The payload of each message in a request, and whether it was accepted.
    pub(super) payloads: Vec<(String, bool)>,
    /// The keys of each request in flight.
    pub(super) in_flight: Vec<BTreeSet<usize>>,
    pub(super) most_in_flight: usize,
}

impl KeyedService {
    pub(super) fn new(unit: RequestUnit, keys: usize) -> Self {
        Self {
            unit,
            keys,
            state: Arc::default(),
            queue: None,
            shared_by: None,
        }
    }

    /// Decides from the numbers in a request whether it fails.
    pub(super) fn fail(
        &self,
        responder: impl FnMut(&[usize]) -> Option<RequestFailure> + Send + 'static,
    ) {
        self.state().responder = Some(Box::new(responder));
    }

    pub(super) fn state(&self) -> MutexGuard<'_, KeyedServiceState> {
        self.state.lock().unwrap()
    }
}

/// Returns a message's ID, or the field `n` if it is a part of another.
fn number_of(message: &Message) -> usize {
    message.id.parse().unwrap_or_else(|_| {
        let payload: serde_json::Value = serde_json::from_slice(&message.payload.bytes()).unwrap();
        payload["n"].as_u64().unwrap() as usize
    })
}

#[async_trait]
impl Sink for KeyedService {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        let numbers: Vec<usize> = batch
            .records
            .iter()
            .map(|record| number_of(&record.message))
            .collect();
        let keys: BTreeSet<usize> = numbers.iter().map(|n| n % self.keys).collect();
        {
            let mut state = self.state();
            assert!(
                state.in_flight.iter().all(|other| other.is_disjoint(&keys)),
                "I4: a key is in two requests"
            );
            state.in_flight.push(keys.clone());
            state.most_in_flight = state.most_in_flight.max(state.in_flight.len());
            state.requests.push(numbers.clone());
        }

        let is_slow = keys.iter().any(|key| key % 10 == 3);
        tokio::time::sleep(Duration::from_millis(if is_slow { 60 } else { 10 })).await;

        let mut state = self.state();
        state.in_flight.retain(|other| *other != keys);
        let failure = state
            .responder
            .as_mut()
            .and_then(|respond| respond(&numbers));
        for record in &batch.records {
            let payload = String::from_utf8_lossy(&record.message.payload.bytes()).into_owned();
            state.payloads.push((payload, failure.is_none()));
        }
        if let Some(failure) = failure {
            return Err(
                ConnectorError::new(ErrorKind::Unavailable, "scripted failure")
                    .with_request_failure(failure),
            );
        }
        state.accepted.extend(numbers);
        Ok(SinkWriteResult::All)
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }
}

impl SinkFactory for KeyedService {
    fn spec(&self) -> ConnectorSpec {
        MemorySink::new().spec()
    }

    fn queue(&self) -> Option<QueueSettings> {
        self.queue.clone()
    }

    fn repeats(&self) -> DeliveryGuarantee {
        DeliveryGuarantee::AtLeastOnce
    }

    fn terms(&self) -> SinkCapabilities {
        let mut capabilities = SinkCapabilities::new().with_requests(self.unit);
        capabilities.always_orders_by_key = self.shared_by.is_none();
        capabilities
    }

    fn is_ordered_by_key(&self, message: &Message) -> bool {
        self.shared_by
            .is_none_or(|text| !String::from_utf8_lossy(&message.payload.bytes()).contains(text))
    }

    fn open(&self, _: SinkContext) -> OpenFuture<'_, Box<dyn Sink>> {
        let sink: Box<dyn Sink> = Box::new(self.clone());
        Box::pin(async { Ok(sink) })
    }

    fn probe(&self) -> OpenFuture<'_, ()> {
        Box::pin(async { Ok(()) })
    }
}
