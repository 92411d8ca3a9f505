//! Recreates a lookup after an authentication failure, so that `${file:…}` secrets are read again.

use std::{
    future::Future,
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use async_trait::async_trait;
use hermod_sdk::{
    ConfigProblems, ConnectorError, ConnectorSpec, DeliveryGuarantee, ErrorKind, Lookup,
    LookupQuery, LookupResult, Sink, SinkContext, SinkFactory,
};
use serde_json::Value;

type LookupOpenFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, ConnectorError>> + Send + 'a>>;

/// A factory whose lookups are recreated after an [`ErrorKind::ACTION_REQUIRED`] error.
pub(super) struct ReauthenticatingLookups(pub(super) Arc<dyn SinkFactory>);

impl SinkFactory for ReauthenticatingLookups {
    fn spec(&self) -> ConnectorSpec {
        self.0.spec()
    }

    fn repeats(&self) -> DeliveryGuarantee {
        self.0.repeats()
    }

    fn open(&self, context: SinkContext) -> LookupOpenFuture<'_, Box<dyn Sink>> {
        self.0.open(context)
    }

    fn probe(&self) -> LookupOpenFuture<'_, ()> {
        self.0.probe()
    }

    fn lookup(&self, query: &LookupQuery) -> Result<Arc<dyn Lookup>, ConfigProblems> {
        Ok(Arc::new(ReauthenticatingLookup {
            current: Mutex::new(self.0.lookup(query)?),
            factory: self.0.clone(),
            query: query.clone(),
        }))
    }
}

struct ReauthenticatingLookup {
    current: Mutex<Arc<dyn Lookup>>,
    factory: Arc<dyn SinkFactory>,
    query: LookupQuery,
}

impl ReauthenticatingLookup {
    fn current(&self) -> MutexGuard<'_, Arc<dyn Lookup>> {
        self.current.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[async_trait]
impl Lookup for ReauthenticatingLookup {
    async fn find(&self, keys: &[Vec<Value>]) -> Result<Vec<LookupResult>, ConnectorError> {
        let lookup = self.current().clone();
        lookup.find(keys).await.inspect_err(|error| {
            if error.kind() == ErrorKind::ACTION_REQUIRED
                && let Ok(fresh) = self.factory.lookup(&self.query)
            {
                *self.current() = fresh;
            }
        })
    }
}
