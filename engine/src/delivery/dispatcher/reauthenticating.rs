//! Recreates a lookup after an authentication failure, so that `${file:…}` secrets are read again.

use std::sync::Arc;

use async_trait::async_trait;
use hermod_sdk::{ConfigProblems, ConnectorError, ErrorKind, Lookup, LookupQuery, LookupResult};
use serde_json::Value;

use crate::{plan::LookupFactory, primitives::mutex::Mutex};

/// A factory whose lookups are recreated after an [`ErrorKind::ACTION_REQUIRED`] error.
pub(super) struct ReauthenticatingLookups(pub(super) Arc<dyn LookupFactory>);

#[async_trait]
impl LookupFactory for ReauthenticatingLookups {
    async fn test_connection(&self) -> Result<(), ConnectorError> {
        self.0.test_connection().await
    }

    fn create(&self, query: &LookupQuery) -> Result<Arc<dyn Lookup>, ConfigProblems> {
        Ok(Arc::new(ReauthenticatingLookup {
            current: Mutex::new(self.0.create(query)?),
            factory: self.0.clone(),
            query: query.clone(),
        }))
    }
}

struct ReauthenticatingLookup {
    current: Mutex<Arc<dyn Lookup>>,
    factory: Arc<dyn LookupFactory>,
    query: LookupQuery,
}

#[async_trait]
impl Lookup for ReauthenticatingLookup {
    async fn find(&self, keys: &[Vec<Value>]) -> Result<Vec<LookupResult>, ConnectorError> {
        let lookup = self.current.lock().clone();
        lookup.find(keys).await.inspect_err(|error| {
            // An answer that finds no fault with the credentials may concern only this key.
            let may_be_stale = error.is_denied() || error.request_failure().is_none();
            if error.kind() == ErrorKind::ACTION_REQUIRED
                && may_be_stale
                && let Ok(fresh) = self.factory.create(&self.query)
            {
                *self.current.lock() = fresh;
            }
        })
    }

    fn requests_each_key(&self) -> bool {
        self.current.lock().requests_each_key()
    }

    fn decimal_comma(&self) -> Option<bool> {
        self.current.lock().decimal_comma()
    }
}
