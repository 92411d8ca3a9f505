//! Connector registry entries: a connector's spec and its type-erased factory functions.

use std::{future::Future, pin::Pin, sync::Arc};

use serde_json::{Map, Value};

use crate::{
    BatchSize, ConfigProblems, ConnectorConfig, ConnectorError, ConnectorLocality, ConnectorSpec,
    ConnectorStability, DeliveryGuarantee, Position, PositionError, PushConnector, PushProtocol,
    PushSource, Sink, SinkConnector, SinkContext, SinkDurability, Source, SourceConnector,
    SourceContext, TargetScan, TypedPosition as _, config,
};
use crate::{
    Dataset, Lookup, LookupQuery, Message, PreflightFinding, ReadBack, RemoteLog, RemoteLogName,
    SinkCapabilities, SinkHost, SourceCapabilities, Text,
    feedback::{FeedbackGuard, GuardedOutput, OutputRole, OwnOutput},
    lookup::lookup_unsupported,
    scan::{TableSource, TableTarget, VerifiableSink, VerifiableSource},
    source::unsupported,
};
use crate::{
    group::{SinkGroup, SinkGroupMember, SinkMemberRef, UnboundSinkGroup},
    queue::QueueSettings,
};

type SinkConfigureFn = fn(&Value, &Value) -> Result<Arc<dyn SinkFactory>, ConfigProblems>;
type PushOpenFn = dyn Fn() -> Result<Arc<dyn PushSource>, ConnectorError> + Send + Sync;
type TableSourceFn<C> = fn(&C, &SourceContext) -> Arc<dyn TableSource>;
type TableTargetFn<C> = fn(&C) -> Arc<dyn TableTarget>;
pub(crate) type ConnectorFuture<'a, T> =
    Pin<Box<dyn Future<Output = Result<T, ConnectorError>> + Send + 'a>>;

/// An entry in the ordered registry of source types.
#[derive(Clone, Copy)]
pub struct SourceEntry {
    /// The connector's description.
    pub spec: ConnectorSpec,
    /// The ingress protocol, for a push source.
    pub push: Option<PushProtocol>,
    is_built: bool,
    verified: Option<&'static str>,
    schema: fn() -> Value,
    example: fn() -> Value,
    factory: fn(&Value, &Value) -> Result<SourceOpener, ConfigProblems>,
}

/// A validated source configuration, ready to be opened.
#[derive(Clone)]
pub enum SourceOpener {
    /// A source that Hermod pulls from.
    Pull(Arc<dyn SourceFactory>),
    /// A source that clients push to.
    Push {
        /// The ingress protocol.
        protocol: PushProtocol,
        /// Opens the source.
        open: Arc<PushOpenFn>,
        /// A warning about the configuration, which must be shown to the user.
        warning: Option<String>,
    },
}

/// Opens and probes a configured source any number of times.
pub trait SourceFactory: Send + Sync {
    /// Opens the source, resuming after a position.
    fn open(
        &self,
        position: Option<Position>,
        cx: SourceContext,
    ) -> ConnectorFuture<'_, Box<dyn Source>>;

    /// See [`SourceConnector::open_after_gap`]. For a merged source, `cx` names the member with the gap.
    fn open_after_gap(
        &self,
        position: Option<Position>,
        cx: SourceContext,
        remedy: crate::GapRemedy,
    ) -> ConnectorFuture<'_, Box<dyn Source>> {
        let _ = (position, cx, remedy);
        Box::pin(async { Err(unsupported("embedded", "go on after a gap")) })
    }

    /// Tests the connection.
    fn probe(&self) -> ConnectorFuture<'_, ()>;

    /// Returns notes about the data the source would read, for users to review before it runs.
    fn findings(&self) -> ConnectorFuture<'_, Vec<String>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// Returns the line that was detected as the header in each of the first few files.
    fn header_lines(&self) -> ConnectorFuture<'_, Vec<u64>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// Returns whether the first position covers the second.
    fn covers(&self, position: &Position, other: &Position) -> Result<bool, PositionError>;

    /// Converts a position to the format of earlier Hermod versions, if possible; see
    /// [`TypedPosition::earlier`](crate::TypedPosition::earlier).
    fn earlier(&self, position: &Position) -> Option<Position> {
        let _ = position;
        None
    }

    /// Returns whether the first position includes the single message that produced the second.
    fn holds(&self, position: &Position, other: &Position) -> Result<bool, PositionError> {
        self.covers(position, other)
    }

    /// Returns the source's capabilities.
    fn terms(&self) -> SourceCapabilities {
        SourceCapabilities::unknown()
    }

    /// Returns the settings that differ from their defaults, with secrets redacted.
    fn settings(&self) -> Map<String, Value> {
        Map::new()
    }

    /// Returns the roles of the settings.
    fn option_roles(&self) -> crate::OptionRoles {
        crate::OptionRoles::default()
    }

    /// See [`SourceConnector::check`].
    fn check(&self) -> ConnectorFuture<'_, Vec<PreflightFinding>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// See [`SourceConnector::discover`].
    fn discover(&self) -> ConnectorFuture<'_, Vec<Dataset>> {
        Box::pin(async { Err(unsupported("embedded", "list its datasets")) })
    }

    /// See [`SourceConnector::sample`].
    fn sample<'a>(
        &'a self,
        dataset: &'a Dataset,
        messages: usize,
    ) -> ConnectorFuture<'a, Vec<Message>> {
        let _ = (dataset, messages);
        Box::pin(async { Err(unsupported("embedded", "provide a sample")) })
    }

    /// See [`SourceConnector::lookup`].
    fn lookup(&self, query: &LookupQuery) -> Result<Arc<dyn Lookup>, ConfigProblems> {
        let _ = query;
        Err(lookup_unsupported("embedded"))
    }

    /// See [`VerifiableSource::table_source`]. `None` if the source has no tables to verify.
    fn table_source(&self, cx: &SourceContext) -> Option<Arc<dyn TableSource>> {
        let _ = cx;
        None
    }

    /// See [`SourceConnector::traces`].
    fn traces(&self, cx: &SourceContext) -> Option<Text> {
        let _ = cx;
        None
    }

    /// Returns the member sources by ID, if this source merges several. Each member owns the
    /// resources it creates on its server.
    fn members(&self) -> Vec<(Text, Arc<dyn SourceFactory>)> {
        Vec::new()
    }

    /// Returns the push sources that run alongside the pull sources merged in this one, each with
    /// the ID of the step where its messages enter.
    fn pushed(&self) -> Vec<(Text, SourceOpener)> {
        Vec::new()
    }

    /// Returns a factory whose sources skip the workflow's own output, or `None` if this one will do.
    #[doc(hidden)]
    fn guarded(&self, _guard: &mut FeedbackGuard) -> Option<Arc<dyn SourceFactory>> {
        None
    }

    /// See [`SourceConnector::remove`].
    fn remove<'a>(&'a self, cx: &'a SourceContext) -> ConnectorFuture<'a, ()> {
        let _ = cx;
        Box::pin(async { Ok(()) })
    }
}

/// An entry in the ordered registry of sink types.
#[derive(Clone, Copy)]
pub struct SinkEntry {
    /// The connector's description.
    pub spec: ConnectorSpec,
    is_built: bool,
    verified: Option<&'static str>,
    batch: Option<BatchSize>,
    schema: fn() -> Value,
    example: fn() -> Value,
    factory: SinkConfigureFn,
}

/// Opens and probes a configured sink any number of times.
pub trait SinkFactory: Send + Sync {
    /// Returns the connector's spec for this configuration.
    fn spec(&self) -> ConnectorSpec;

    /// Returns the delivery guarantee for this configuration.
    fn repeats(&self) -> DeliveryGuarantee;

    /// Opens the sink.
    fn open(&self, cx: SinkContext) -> ConnectorFuture<'_, Box<dyn Sink>>;

    /// See [`SinkConnector::open_in`]. This is the method the engine calls.
    fn open_in<'a>(
        &'a self,
        cx: SinkContext,
        host: &'a SinkHost,
    ) -> ConnectorFuture<'a, Box<dyn Sink>> {
        let _ = host;
        self.open(cx)
    }

    /// Tests the connection.
    fn probe(&self) -> ConnectorFuture<'_, ()>;

    /// Returns the sink's capabilities.
    fn terms(&self) -> SinkCapabilities {
        SinkCapabilities::new()
    }

    /// Returns the settings that differ from their defaults, with secrets redacted.
    fn settings(&self) -> Map<String, Value> {
        Map::new()
    }

    /// Returns the roles of the settings.
    fn option_roles(&self) -> crate::OptionRoles {
        crate::OptionRoles::default()
    }

    /// See [`SinkConnector::is_ordered_by_key`].
    fn is_ordered_by_key(&self, _message: &Message) -> bool {
        true
    }

    /// See [`SinkConnector::check`].
    fn check(&self) -> ConnectorFuture<'_, Vec<PreflightFinding>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// See [`SinkConnector::read_back`].
    fn read_back(&self) -> ConnectorFuture<'_, Option<Box<dyn ReadBack>>> {
        Box::pin(async { Ok(None) })
    }

    /// See [`SinkConnector::scan`].
    fn scan(&self) -> ConnectorFuture<'_, Option<Box<dyn TargetScan>>> {
        Box::pin(async { Ok(None) })
    }

    /// See [`VerifiableSink::table_target`]. `None` if the sink has no tables to verify.
    fn table_target(&self) -> Option<Arc<dyn TableTarget>> {
        None
    }

    /// See [`SinkConnector::journal`].
    fn journal<'a>(
        &'a self,
        name: &'a RemoteLogName,
    ) -> ConnectorFuture<'a, Option<Box<dyn RemoteLog>>> {
        let _ = name;
        Box::pin(async { Ok(None) })
    }

    /// Returns a factory whose sinks write nothing that the workflow would read, or `None` if this
    /// one will do.
    #[doc(hidden)]
    fn guarded(&self, _guard: &FeedbackGuard, _role: OutputRole) -> Option<Arc<dyn SinkFactory>> {
        None
    }

    /// See [`SinkConnector::queue`].
    #[doc(hidden)]
    fn queue(&self) -> Option<QueueSettings> {
        None
    }

    /// See [`SinkConnector::discover`].
    fn discover(&self) -> ConnectorFuture<'_, Vec<Dataset>> {
        let message = "sink `embedded` cannot list its datasets";
        Box::pin(async move { Err(ConnectorError::new(crate::ErrorKind::Invalid, message)) })
    }

    /// Creates a lookup against the sink's target; see [`SourceConnector::lookup`].
    fn lookup(&self, query: &LookupQuery) -> Result<Arc<dyn Lookup>, ConfigProblems> {
        let _ = query;
        Err(lookup_unsupported(self.spec().kind))
    }

    /// Returns the IDs of the sinks this one delegates to, each with its location in the
    /// configuration. A sink with members can only be opened after [`over`](Self::over) has bound
    /// it to them.
    fn members(&self) -> Vec<SinkMemberRef> {
        Vec::new()
    }

    /// Binds the sink to its members, given in the order of [`members`](Self::members). Returns
    /// `None` if it has no members.
    fn over(&self, members: Vec<SinkGroupMember>) -> Option<Arc<dyn SinkFactory>> {
        let _ = members;
        None
    }
}

impl SourceEntry {
    /// Registers a pull source.
    pub const fn of<T: SourceConnector>() -> Self {
        Self {
            spec: T::SPEC,
            push: None,
            is_built: true,
            verified: T::VERIFIED,
            schema: config::schema_of::<T::Config>,
            example: T::Config::example,
            factory: |schema, value| {
                let config = config::validate::<T::Config>(schema, value)?;
                Ok(SourceOpener::Pull(source_factory::<T>(config)))
            },
        }
    }

    /// Registers a pull source whose tables can be verified.
    pub const fn verifiable<T: VerifiableSource>() -> Self {
        Self {
            factory: |schema, value| {
                let config = config::validate::<T::Config>(schema, value)?;
                let mut connector = ConfiguredConnector::<T, T::Config>::new(config);
                connector.table_source = Some(T::table_source);
                Ok(SourceOpener::Pull(Arc::new(connector)))
            },
            ..Self::of::<T>()
        }
    }

    /// Registers a push source.
    pub const fn push<T: PushConnector>() -> Self {
        Self {
            spec: T::SPEC,
            push: Some(T::PROTOCOL),
            is_built: true,
            verified: None,
            schema: config::schema_of::<T::Config>,
            example: T::Config::example,
            factory: |schema, value| {
                let config = config::validate::<T::Config>(schema, value)?;
                let warning = T::warning(&config);
                let open = Arc::new(move || -> Result<Arc<dyn PushSource>, ConnectorError> {
                    Ok(Arc::new(T::open(config.clone())?))
                });
                Ok(SourceOpener::Push {
                    protocol: T::PROTOCOL,
                    open,
                    warning,
                })
            },
        }
    }

    /// Registers a placeholder for a known source type that is not compiled into this binary, so
    /// that documents using it get a clear error. It accepts no configuration.
    pub const fn unbuilt(kind: &'static str) -> Self {
        Self {
            spec: placeholder_spec(kind),
            push: None,
            is_built: false,
            verified: None,
            schema: || Value::Bool(false),
            example: || Value::Null,
            factory: |_, _| Err(not_built()),
        }
    }

    /// Returns whether the source is built into this binary.
    pub const fn is_built(&self) -> bool {
        self.is_built
    }

    /// Returns the servers that the connector is tested against, if it needs one.
    pub const fn verified(&self) -> Option<&'static str> {
        self.verified
    }

    /// Returns the JSON Schema of the configuration.
    pub fn schema(&self) -> Value {
        (self.schema)()
    }

    /// Returns an example configuration.
    pub fn example(&self) -> Value {
        (self.example)()
    }

    /// Validates a configuration without I/O.
    ///
    /// # Errors
    /// Returns all problems at once.
    pub fn configure(&self, config: &Value) -> Result<SourceOpener, ConfigProblems> {
        (self.factory)(&self.schema(), config)
    }
}

impl SinkEntry {
    /// Registers a sink that delegates to other sinks.
    pub const fn group<T: SinkGroup>() -> Self {
        Self {
            spec: T::SPEC,
            is_built: true,
            verified: None,
            batch: None,
            schema: config::schema_of::<T>,
            example: T::example,
            factory: |schema, value| {
                let group = config::validate::<T>(schema, value)?;
                Ok(Arc::new(UnboundSinkGroup(group)))
            },
        }
    }

    /// Registers a sink.
    pub const fn of<T: SinkConnector>() -> Self {
        Self {
            spec: T::SPEC,
            is_built: true,
            verified: T::VERIFIED,
            batch: T::BATCH,
            schema: config::schema_of::<T::Config>,
            example: T::Config::example,
            factory: |schema, value| {
                let config = config::validate::<T::Config>(schema, value)?;
                Ok(sink_factory::<T>(config))
            },
        }
    }

    /// Registers a sink whose tables can be verified.
    pub const fn verifiable<T: VerifiableSink>() -> Self {
        Self {
            factory: |schema, value| {
                let config = config::validate::<T::Config>(schema, value)?;
                let mut connector = ConfiguredConnector::<T, T::Config>::new(config);
                connector.table_target = Some(T::table_target);
                Ok(Arc::new(connector))
            },
            ..Self::of::<T>()
        }
    }

    /// Registers a placeholder for a known sink type that is not compiled into this binary, so that
    /// documents using it get a clear error. It accepts no configuration.
    pub const fn unbuilt(kind: &'static str) -> Self {
        Self {
            spec: placeholder_spec(kind),
            is_built: false,
            verified: None,
            batch: None,
            schema: || Value::Bool(false),
            example: || Value::Null,
            factory: |_, _| Err(not_built()),
        }
    }

    /// Returns whether the sink is built into this binary.
    pub const fn is_built(&self) -> bool {
        self.is_built
    }

    /// Returns the servers that the connector is tested against, if it needs one.
    pub const fn verified(&self) -> Option<&'static str> {
        self.verified
    }

    /// Returns the connector's default batch size, if it overrides the engine's.
    pub fn batch(&self) -> Option<BatchSize> {
        self.batch
    }

    /// Returns the JSON Schema of the configuration.
    pub fn schema(&self) -> Value {
        (self.schema)()
    }

    /// Returns an example configuration.
    pub fn example(&self) -> Value {
        (self.example)()
    }

    /// Validates a configuration without I/O.
    ///
    /// # Errors
    /// Returns all problems at once.
    pub fn configure(&self, config: &Value) -> Result<Arc<dyn SinkFactory>, ConfigProblems> {
        (self.factory)(&self.schema(), config)
    }
}

const fn placeholder_spec(kind: &'static str) -> ConnectorSpec {
    ConnectorSpec {
        kind,
        title: kind,
        summary: "Not built into this binary.",
        stability: ConnectorStability::Experimental,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Accepted,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: false,
        partial: false,
    }
}

fn not_built() -> ConfigProblems {
    let mut problems = ConfigProblems::default();
    problems.add("", "this connector type is not built into this binary");
    problems
}

/// Returns a source factory for a configuration built in code.
pub fn source_factory<T: SourceConnector>(config: T::Config) -> Arc<dyn SourceFactory> {
    Arc::new(ConfiguredConnector::<T, T::Config>::new(config))
}

/// Returns a sink factory for a configuration built in code.
pub fn sink_factory<T: SinkConnector>(config: T::Config) -> Arc<dyn SinkFactory> {
    Arc::new(ConfiguredConnector::<T, T::Config>::new(config))
}

struct ConfiguredConnector<T, C> {
    config: C,
    table_source: Option<TableSourceFn<C>>,
    table_target: Option<TableTargetFn<C>>,
    own_output: Option<OwnOutput>,
    guarded_output: Option<GuardedOutput>,
    // `fn() -> T` keeps the factory `Send + Sync` regardless of the connector type.
    connector: std::marker::PhantomData<fn() -> T>,
}

impl<T, C> ConfiguredConnector<T, C> {
    fn new(config: C) -> Self {
        Self {
            config,
            table_source: None,
            table_target: None,
            own_output: None,
            guarded_output: None,
            connector: std::marker::PhantomData,
        }
    }
}

impl<T: SourceConnector> ConfiguredConnector<T, T::Config> {
    /// Has the source skip its workflow's own output.
    fn guard_opened<'a>(
        &'a self,
        opening: ConnectorFuture<'a, T>,
    ) -> ConnectorFuture<'a, Box<dyn Source>> {
        Box::pin(async move {
            let source: Box<dyn Source> = Box::new(opening.await?);
            Ok(match &self.own_output {
                Some(own_output) => {
                    own_output
                        .guard(source, T::terms(&self.config).transactions)
                        .await
                }
                None => source,
            })
        })
    }
}

impl<T: SourceConnector> SourceFactory for ConfiguredConnector<T, T::Config> {
    fn open(
        &self,
        position: Option<Position>,
        cx: SourceContext,
    ) -> ConnectorFuture<'_, Box<dyn Source>> {
        self.guard_opened(T::open(self.config.clone(), position, cx))
    }

    fn open_after_gap(
        &self,
        position: Option<Position>,
        cx: SourceContext,
        remedy: crate::GapRemedy,
    ) -> ConnectorFuture<'_, Box<dyn Source>> {
        self.guard_opened(T::open_after_gap(self.config.clone(), position, cx, remedy))
    }

    fn guarded(&self, guard: &mut FeedbackGuard) -> Option<Arc<dyn SourceFactory>> {
        let own_output = guard.add_source(T::input_pattern(&self.config)?);
        let mut config = self.config.clone();
        T::skip_own_output(&mut config, &own_output);
        Some(Arc::new(Self {
            table_source: self.table_source,
            own_output: Some(own_output),
            ..Self::new(config)
        }))
    }

    fn probe(&self) -> ConnectorFuture<'_, ()> {
        Box::pin(T::probe(&self.config))
    }

    fn findings(&self) -> ConnectorFuture<'_, Vec<String>> {
        Box::pin(T::findings(&self.config))
    }

    fn header_lines(&self) -> ConnectorFuture<'_, Vec<u64>> {
        Box::pin(T::header_lines(&self.config))
    }

    fn covers(&self, position: &Position, other: &Position) -> Result<bool, PositionError> {
        position.covers::<T::At>(other)
    }

    fn earlier(&self, position: &Position) -> Option<Position> {
        // An unreadable position is reported where it is used.
        let typed: T::At = position.decode().ok()?;
        typed.earlier(position.generation())
    }

    fn holds(&self, position: &Position, other: &Position) -> Result<bool, PositionError> {
        position.holds::<T::At>(other)
    }

    fn settings(&self) -> Map<String, Value> {
        config::non_default_settings(&self.config)
    }

    fn option_roles(&self) -> crate::OptionRoles {
        crate::OptionRoles::of(&config::schema_of::<T::Config>())
    }

    fn terms(&self) -> SourceCapabilities {
        T::terms(&self.config)
    }

    fn check(&self) -> ConnectorFuture<'_, Vec<PreflightFinding>> {
        Box::pin(T::check(&self.config))
    }

    fn discover(&self) -> ConnectorFuture<'_, Vec<Dataset>> {
        Box::pin(T::discover(&self.config))
    }

    fn sample<'a>(
        &'a self,
        dataset: &'a Dataset,
        messages: usize,
    ) -> ConnectorFuture<'a, Vec<Message>> {
        Box::pin(T::sample(&self.config, dataset, messages))
    }

    fn lookup(&self, query: &LookupQuery) -> Result<Arc<dyn Lookup>, ConfigProblems> {
        T::lookup(&self.config, query)
    }

    fn table_source(&self, cx: &SourceContext) -> Option<Arc<dyn TableSource>> {
        self.table_source.map(|open| open(&self.config, cx))
    }

    fn traces(&self, cx: &SourceContext) -> Option<Text> {
        T::traces(&self.config, cx)
    }

    fn remove<'a>(&'a self, cx: &'a SourceContext) -> ConnectorFuture<'a, ()> {
        Box::pin(T::remove(&self.config, cx))
    }
}

impl<T: SinkConnector> SinkFactory for ConfiguredConnector<T, T::Config> {
    fn guarded(&self, guard: &FeedbackGuard, role: OutputRole) -> Option<Arc<dyn SinkFactory>> {
        let output = guard.add_sink(T::output(&self.config, &guard.workflow, role)?)?;
        Some(Arc::new(Self {
            table_target: self.table_target,
            guarded_output: Some(output),
            ..Self::new(self.config.clone())
        }))
    }

    fn spec(&self) -> ConnectorSpec {
        ConnectorSpec {
            partial: T::partial(&self.config),
            ..T::SPEC
        }
    }

    fn queue(&self) -> Option<QueueSettings> {
        T::queue(&self.config)
    }

    fn is_ordered_by_key(&self, message: &Message) -> bool {
        T::is_ordered_by_key(&self.config, message)
    }

    fn repeats(&self) -> DeliveryGuarantee {
        T::repeats(&self.config).min(T::SPEC.repeats)
    }

    fn open(&self, cx: SinkContext) -> ConnectorFuture<'_, Box<dyn Sink>> {
        let config = self.config.clone();
        Box::pin(async move {
            let id = cx.sink.clone();
            let sink: Box<dyn Sink> = Box::new(T::open(config, cx).await?);
            Ok(match &self.guarded_output {
                Some(output) => output.guard(sink, id).await,
                None => sink,
            })
        })
    }

    fn open_in<'a>(
        &'a self,
        cx: SinkContext,
        host: &'a SinkHost,
    ) -> ConnectorFuture<'a, Box<dyn Sink>> {
        let config = self.config.clone();
        Box::pin(async move {
            let id = cx.sink.clone();
            let sink: Box<dyn Sink> = Box::new(T::open_in(config, cx, host).await?);
            Ok(match &self.guarded_output {
                Some(output) => output.guard(sink, id).await,
                None => sink,
            })
        })
    }

    fn probe(&self) -> ConnectorFuture<'_, ()> {
        Box::pin(T::probe(&self.config))
    }

    fn settings(&self) -> Map<String, Value> {
        config::non_default_settings(&self.config)
    }

    fn option_roles(&self) -> crate::OptionRoles {
        crate::OptionRoles::of(&config::schema_of::<T::Config>())
    }

    fn terms(&self) -> SinkCapabilities {
        T::terms(&self.config)
    }

    fn check(&self) -> ConnectorFuture<'_, Vec<PreflightFinding>> {
        Box::pin(T::check(&self.config))
    }

    fn read_back(&self) -> ConnectorFuture<'_, Option<Box<dyn ReadBack>>> {
        Box::pin(T::read_back(&self.config))
    }

    fn scan(&self) -> ConnectorFuture<'_, Option<Box<dyn TargetScan>>> {
        Box::pin(T::scan(&self.config))
    }

    fn table_target(&self) -> Option<Arc<dyn TableTarget>> {
        self.table_target.map(|open| open(&self.config))
    }

    fn journal<'a>(
        &'a self,
        name: &'a RemoteLogName,
    ) -> ConnectorFuture<'a, Option<Box<dyn RemoteLog>>> {
        Box::pin(T::journal(&self.config, name))
    }

    fn discover(&self) -> ConnectorFuture<'_, Vec<Dataset>> {
        Box::pin(T::discover(&self.config))
    }
}
