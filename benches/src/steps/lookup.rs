//! Marginal cost of a `lookup` step with cached results, from comparing one step with nine.

use std::{future::ready, pin::Pin, sync::Arc};

use async_trait::async_trait;
use hermod_engine::SinkPlan;
use hermod_sdk::{
    ConfigProblems, ConnectorError, ErrorKind, Lookup, LookupQuery, LookupResult, Message,
    Position, PositionError, Source, SourceContext, SourceFactory,
};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::{case::BenchCase, options::BenchOptions, report::BenchReport};

/// Allowed maximum per message, in µs.
const MAX_MICROS: f64 = 2.0;

type RateLookupFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, ConnectorError>> + Send + 'a>>;

pub(super) fn run(
    runtime: &Runtime,
    messages: &Arc<Vec<Message>>,
    count: u64,
    (options, report): (&BenchOptions, &mut BenchReport),
) -> anyhow::Result<()> {
    let config = json!({"source": "rates", "keys": ["country"], "value": "rate", "to": "rate"});
    let lookup = ("lookup", config);
    let measure = |steps: &[(&str, Value)]| {
        let rate = runtime.block_on(super::measure_steps(messages.clone(), count, steps))?;
        anyhow::Ok(1e6 / rate)
    };
    let mut case = BenchCase::new("lookup", "µs", "limit");
    for _ in 0..options.runs {
        let one_step_us = measure(std::slice::from_ref(&lookup))?;
        let nine_steps_us = measure(&vec![lookup.clone(); 9])?;
        case.sample("limit", MAX_MICROS);
        case.sample("hermod", (nine_steps_us - one_step_us) / 8.0);
    }
    report.add(&case)
}

/// Returns the plan for the lookup source.
pub(super) fn lookup_plan() -> SinkPlan {
    SinkPlan::for_lookup("rates", "bench", Arc::new(StaticRateLookup))
}

struct StaticRateLookup;

#[async_trait]
impl Lookup for StaticRateLookup {
    async fn find(&self, keys: &[Vec<Value>]) -> Result<Vec<LookupResult>, ConnectorError> {
        let results = keys
            .iter()
            .map(|_| LookupResult::Found(json!({"rate": 19.5})));
        Ok(results.collect())
    }
}

impl SourceFactory for StaticRateLookup {
    fn open(&self, _: Option<Position>, _: SourceContext) -> RateLookupFuture<'_, Box<dyn Source>> {
        let error = ConnectorError::new(ErrorKind::Internal, "this source supports only lookups");
        Box::pin(ready(Err(error)))
    }

    fn probe(&self) -> RateLookupFuture<'_, ()> {
        Box::pin(ready(Ok(())))
    }

    fn covers(&self, _: &Position, _: &Position) -> Result<bool, PositionError> {
        Ok(true)
    }

    fn lookup(&self, _: &LookupQuery) -> Result<Arc<dyn Lookup>, ConfigProblems> {
        Ok(Arc::new(Self))
    }
}
