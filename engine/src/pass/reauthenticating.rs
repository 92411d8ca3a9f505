//! Recreates a lookup after an authentication failure, so that `${file:…}` secrets are read again.

use std::{
    future::Future,
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use async_trait::async_trait;
use hermod_sdk::{
    ConnectorError, ErrorKind, Fact, Lookup, Problems, Question, Repeats, Sink, SinkContext,
    SinkFactory, Spec,
};
use serde_json::Value;

type Opening<'a, T> = Pin<Box<dyn Future<Output = Result<T, ConnectorError>> + Send + 'a>>;

/// A factory whose lookups are recreated after an [`ErrorKind::Auth`] error.
pub(super) struct ReauthenticatingLookups(pub(super) Arc<dyn SinkFactory>);

impl SinkFactory for ReauthenticatingLookups {
    fn spec(&self) -> Spec {
        self.0.spec()
    }

    fn repeats(&self) -> Repeats {
        self.0.repeats()
    }

    fn open(&self, context: SinkContext) -> Opening<'_, Box<dyn Sink>> {
        self.0.open(context)
    }

    fn probe(&self) -> Opening<'_, ()> {
        self.0.probe()
    }

    fn lookup(&self, question: &Question) -> Result<Arc<dyn Lookup>, Problems> {
        Ok(Arc::new(ReauthenticatingLookup {
            current: Mutex::new(self.0.lookup(question)?),
            factory: self.0.clone(),
            question: question.clone(),
        }))
    }
}

struct ReauthenticatingLookup {
    current: Mutex<Arc<dyn Lookup>>,
    factory: Arc<dyn SinkFactory>,
    question: Question,
}

impl ReauthenticatingLookup {
    fn current(&self) -> MutexGuard<'_, Arc<dyn Lookup>> {
        self.current.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[async_trait]
impl Lookup for ReauthenticatingLookup {
    async fn find(&self, keys: &[Vec<Value>]) -> Result<Vec<Fact>, ConnectorError> {
        let lookup = self.current().clone();
        lookup.find(keys).await.inspect_err(|error| {
            if error.kind() == ErrorKind::Auth
                && let Ok(fresh) = self.factory.lookup(&self.question)
            {
                *self.current() = fresh;
            }
        })
    }
}
