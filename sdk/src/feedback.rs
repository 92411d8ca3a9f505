//! Keeps a workflow from reading its own output through a pattern.
//!
//! A source describes what its pattern selects, and a sink what it writes. Both say which server they
//! are connected to. Where they meet on one server:
//!
//! - The source skips the datasets that are recognizably the sink's, such as its one topic.
//! - The [`LoopPolicy`] decides about any other dataset that the pattern selects. With a name such as
//!   `{key}`, the source could not tell that output from its input.
//!
//! A dataset that the source names without a pattern is never affected.

mod sink;
mod source;
mod trail;

use std::{
    fmt,
    sync::{Arc, Mutex, Once, OnceLock, PoisonError},
    time::Duration,
};

use crate::{ConnectorError, Message, Text, entry::ConnectorFuture};

pub(crate) use sink::GuardedOutput;
pub use source::OwnOutput;

/// How long a connector that has just connected may take to identify its server.
const LOCATE_TIMEOUT: Duration = Duration::from_secs(30);

/// How long it waits for the server at the workflow's other end. Its own is up, so a silent one is
/// most likely another.
const PEER_TIMEOUT: Duration = Duration::from_secs(3);

/// The name of a topic, subject, table, collection, file or object on its server.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct DatasetName {
    /// The schema of a table. Empty for other datasets.
    pub schema: Text,
    /// The name within the schema.
    pub name: Text,
}

impl DatasetName {
    /// Names a dataset that has no schema.
    pub fn new(name: impl Into<Text>) -> Self {
        Self {
            schema: Text::default(),
            name: name.into(),
        }
    }
}

impl fmt::Display for DatasetName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.schema.is_empty() {
            write!(f, "{}.", self.schema)?;
        }
        f.write_str(&self.name)
    }
}

/// The datasets that a source selects by pattern.
pub trait InputPattern: Send + Sync {
    /// Returns whether the source reads a dataset although its configuration does not name it.
    fn selects(&self, dataset: &DatasetName) -> bool;

    /// Returns the dataset from which a message was read, or `None` if the source itself leaves out
    /// the [`OwnOutput`].
    fn origin(&self, message: &Message) -> Option<DatasetName> {
        Some(DatasetName::new(message.table.clone()))
    }

    /// Returns the dataset that the source reports under a [qualified name](Message::qualified_table).
    fn reported_table(&self, _qualified: &str) -> Option<DatasetName> {
        None
    }

    /// Returns the option with which a user can leave out a dataset.
    fn option(&self) -> &'static str;
}

/// The datasets that a sink writes.
pub trait SinkOutput: Send + Sync {
    /// Returns whether a dataset is recognizably the output of the sink in this workflow.
    fn owns(&self, dataset: &DatasetName, input: &dyn InputPattern) -> bool;

    /// Returns where a message goes. `None` if it goes nowhere, or if the sink owns all it writes.
    fn destination(&self, _message: &Message) -> Option<DatasetName> {
        None
    }

    /// Returns whether a message's content chooses its destination. If the source would read that
    /// destination, only this message is then at fault (I13).
    fn is_routed_by_content(&self) -> bool {
        false
    }
}

/// What a workflow uses a sink for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutputRole {
    /// It receives messages.
    Messages,
    /// It receives copies of dead letters.
    DeadLetters,
    /// Its server holds the remote buffer.
    Buffer,
}

/// What a sink does about a dataset that its workflow's source would read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoopPolicy {
    /// It never writes there.
    Prevent,
    /// It writes there until its output comes back to it, which a step may prevent.
    Detect,
}

/// Datasets on a known server.
pub struct Located<T: ?Sized> {
    /// Identifiers of the server. Two servers are the same if they share one.
    pub server: Vec<String>,
    /// The datasets.
    pub datasets: Box<T>,
}

type LocateFn<T> = dyn Fn() -> ConnectorFuture<'static, Located<T>> + Send + Sync;

/// Finds out where a connector's datasets are, once per run.
pub struct Locator<T: ?Sized> {
    system: &'static str,
    locate: Box<LocateFn<T>>,
    located: OnceLock<Located<T>>,
}

/// Locates what a source selects by pattern.
pub type InputLocator = Locator<dyn InputPattern>;

/// Locates what a sink writes.
pub type OutputLocator = Locator<dyn SinkOutput>;

impl<T: ?Sized> Locator<T> {
    /// Creates a locator that calls `locate` with `config`. It does so only in a workflow that has
    /// both a pattern and a sink of the same `system`.
    pub fn new<C, F>(system: &'static str, config: C, locate: fn(C) -> F) -> Self
    where
        C: Clone + Send + Sync + 'static,
        F: Future<Output = Result<Located<T>, ConnectorError>> + Send + 'static,
    {
        Self {
            system,
            locate: Box::new(move || Box::pin(locate(config.clone()))),
            located: OnceLock::new(),
        }
    }

    async fn resolve(&self, limit: Duration) -> Result<(), ConnectorError> {
        if self.located.get().is_none() {
            let located = tokio::time::timeout(limit, (self.locate)())
                .await
                .map_err(|_| {
                    ConnectorError::new(
                        crate::ErrorKind::Unavailable,
                        "timed out identifying the server",
                    )
                })??;
            self.located.get_or_init(|| located);
        }
        Ok(())
    }

    /// A server that does not identify itself, or allows no second connection, must stay usable.
    async fn resolve_or_warn(&self, workflow: &str) {
        if let Err(error) = self.resolve(LOCATE_TIMEOUT).await {
            tracing::warn!(
                workflow,
                error = error.report(),
                "cannot check whether the workflow reads its own output"
            );
        }
    }
}

/// Returns the datasets of a source and a sink if they are known to be on the same server.
fn on_same_server<'a>(
    input: &'a InputLocator,
    output: &'a OutputLocator,
) -> Option<(&'a dyn InputPattern, &'a dyn SinkOutput)> {
    let input = input.located.get()?;
    let output = output.located.get()?;
    let is_same = input.server.iter().any(|id| output.server.contains(id));
    is_same.then_some((&*input.datasets, &*output.datasets))
}

/// Connects the sources and sinks of one run of a workflow. Sources must be added first.
pub struct FeedbackGuard {
    pub(crate) workflow: Text,
    policy: LoopPolicy,
    sources: Vec<OwnOutput>,
}

impl FeedbackGuard {
    /// Creates a guard without sources or sinks.
    pub fn new(workflow: Text, policy: LoopPolicy) -> Self {
        Self {
            workflow,
            policy,
            sources: Vec::new(),
        }
    }

    pub(crate) fn add_source(&mut self, input: InputLocator) -> OwnOutput {
        let source = OwnOutput::new(self.workflow.clone(), input);
        self.sources.push(source.clone());
        source
    }

    /// Returns `None` if no source could read the output.
    pub(crate) fn add_sink(&self, output: OutputLocator) -> Option<GuardedOutput> {
        let output = Arc::new(output);
        let mut readers = self.sources.clone();
        readers.retain(|source| source.input().system == output.system);
        for reader in &readers {
            reader.add(output.clone());
        }
        (!readers.is_empty()).then(|| GuardedOutput {
            workflow: self.workflow.clone(),
            policy: self.policy,
            output,
            readers,
            warning: Arc::new(Once::new()),
        })
    }
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
