//! The `lookup` step: enriches a message with external data, looked up by key.

mod config;
mod placeholders;
mod projection;

use std::sync::{Arc, OnceLock};

use hermod_sdk::{
    FieldPath, LookupQuery, LookupResult, Message, Operation, Payload, Text, TransformError,
    TransformOutputs, get_path, internal::Placeholder,
};
use serde_json::Value;

use super::{ConfiguredStep, StepAction, StepType, typed};
use crate::{
    graph::{
        branch::OutputBranches,
        images,
        lineage::{DerivedSchemas, SchemaProbe, TraceFields},
        lookups::{
            KeyLookupOutcome, LookupCacheLimits, LookupClient, LookupResultCache, LookupResults,
            MissingLookupKey,
        },
        numeral::DecimalMark,
        reach::StepReach,
        value::{CombinedDecimalMark, NullRule},
    },
    plan::{LookupSource, StepDocument},
};
use config::{LookupMissPolicy, LookupStepConfig};
use projection::LookupProjection;

/// The optional branch for messages whose key was not found.
pub(in crate::graph) const MISS: &str = "miss";

const KIND: &str = "lookup";

pub(super) const TYPE: StepType = StepType {
    is_stateful: false,
    kind: KIND,
    transformations: &[],
    describe: Some(|| {
        typed::describe_config::<LookupStepConfig>(
            "Lookup",
            "Enriches each message with data from a database, web service or file, looked up by key.",
        )
    }),
    read: |section, report| {
        let (config, normal) = typed::parse_config::<LookupStepConfig>(section, report, |_, _| {})?;
        Some(ConfiguredStep {
            action: StepAction::Lookup(Box::new(LookupStep::new(config))),
            branches: OutputBranches::with_optional(&[MISS]),
            reads_payload: true,
            normalized: normal,
        })
    },
};

/// Returns the source ID and query of a lookup step, or `None` for other steps and invalid
/// configurations.
pub(crate) fn lookup_query(step: &StepDocument) -> Option<(String, LookupQuery)> {
    let config = (step.kind == KIND).then(|| LookupStepConfig::from_stored(&step.config))??;
    let (query, _) = config.to_query();
    Some((config.source, query))
}

/// The result of running a step on a message.
pub(in crate::graph) enum StepProgress {
    /// The step has emitted its output.
    Done,
    /// Lookup results are missing, so the message must be evaluated again.
    Pending,
}

/// A lookup step and its cache.
pub(crate) struct LookupStep {
    source: Text,
    query: LookupQuery,
    keys: Vec<String>,
    /// The values of the key that follow those of `keys`.
    placeholders: Vec<Placeholder>,
    projection: LookupProjection,
    to: FieldPath,
    on_miss: LookupMissPolicy,
    default: Value,
    cache: LookupResultCache,
    schemas: DerivedSchemas,
    /// The lookup client, or the reason it is unavailable.
    client: OnceLock<Result<Arc<LookupClient>, String>>,
    pub(in crate::graph) rate_limit: Option<u64>,
}

impl TraceFields for LookupStep {
    fn reach(&self) -> StepReach {
        StepReach::of([&self.to])
    }

    fn trace(&self, probe: &mut SchemaProbe) {
        self.to.trace(probe);
    }

    fn depends_on(&self, column: &str) -> bool {
        self.key_names()
            .flat_map(|path| path.split(['.', '/']))
            .any(|segment| segment == column)
    }
}

impl LookupStep {
    fn new(config: LookupStepConfig) -> Self {
        let (query, placeholders) = config.to_query();
        Self {
            query,
            placeholders,
            source: config.source.into(),
            keys: config.keys,
            projection: LookupProjection::new(config.take, config.value),
            to: FieldPath::new(&config.to),
            on_miss: config.on_miss,
            default: config.default,
            cache: LookupResultCache::new(LookupCacheLimits {
                entries: config.cache_entries,
                ttl: std::time::Duration::from_millis(config.ttl),
                miss_ttl: std::time::Duration::from_millis(config.miss_ttl),
            }),
            schemas: DerivedSchemas::default(),
            client: OnceLock::new(),
            rate_limit: config.rate_limit,
        }
    }

    fn key_names(&self) -> impl Iterator<Item = &str> {
        let keys = self.keys.iter().map(String::as_str);
        keys.chain(self.placeholders.iter().map(Placeholder::name))
    }

    /// Returns the ID of the source that is queried.
    pub(crate) fn source(&self) -> &Text {
        &self.source
    }

    /// Resolves the step's source among the lookup sources. No connection is opened yet.
    pub(in crate::graph) fn connect(&self, sources: &[LookupSource]) {
        let lookup = sources.iter().find(|plan| plan.id == self.source);
        let lookup = lookup.map(|plan| plan.factory.create(&self.query));
        let client = match lookup {
            Some(Ok(lookup)) => Ok(Arc::new(LookupClient::new(lookup, self.rate_limit))),
            Some(Err(problems)) => Err(problems.to_string()),
            None => Err(
                "the source is no longer in the workflow. Restore it until the existing backlog \
                 has been delivered"
                    .to_owned(),
            ),
        };
        // A concurrent caller would have resolved the same source.
        self.client.set(client).ok();
    }

    /// Returns the lookup client.
    ///
    /// # Errors
    /// Returns the reason the source is unavailable.
    pub(crate) fn client(&self) -> Result<&Arc<LookupClient>, &str> {
        match self.client.get() {
            Some(Ok(client)) => Ok(client),
            Some(Err(reason)) => Err(reason),
            None => Err("the step is not connected to its source"),
        }
    }

    /// Stores the fetched result for a key.
    pub(crate) fn store_result(
        &self,
        step: usize,
        key: MissingLookupKey,
        result: LookupResult,
        results: &mut LookupResults,
    ) {
        results.insert_fetched(step, key, self.project(result), &self.cache);
    }

    /// Applies the step's projection to a fetched result.
    pub(crate) fn project(&self, result: LookupResult) -> KeyLookupOutcome {
        match result {
            LookupResult::Found(record) => {
                KeyLookupOutcome::from_result(LookupResult::Found(self.projection.apply(record)))
            }
            other => KeyLookupOutcome::from_result(other),
        }
    }

    /// Enriches a message. The before image is looked up by its own key, while the payload
    /// determines the branch.
    pub(in crate::graph) fn apply(
        &self,
        step: usize,
        mut message: Message,
        has_miss_edge: bool,
        outputs: &mut TransformOutputs,
        results: &mut LookupResults,
    ) -> Result<StepProgress, TransformError> {
        let has_payload = message.operation != Operation::Delete || !message.payload.is_empty();
        let before = message.before.clone();
        let mut before = before
            .filter(|before| before.trim_ascii() != b"null")
            .map(Payload::from);
        let nulls = NullRule::from_message(&message);
        let context = self.context_values(&message);
        let mut is_pending = false;
        let mut resolve = |image: &mut Payload| -> Result<KeyLookupOutcome, TransformError> {
            let result = self.resolve(step, image, &context, nulls, results)?;
            is_pending |= result.is_none();
            Ok(result.unwrap_or(KeyLookupOutcome::NotFound))
        };
        let before_result = before.as_mut().map(&mut resolve).transpose()?;
        let after_result = has_payload
            .then(|| resolve(&mut message.payload))
            .transpose()?;
        if is_pending {
            return Ok(StepProgress::Pending);
        }
        match after_result.as_ref().or(before_result.as_ref()) {
            Some(KeyLookupOutcome::Rejected(reason)) => {
                let message = format!("cannot look up this key in `{}`: {reason}", self.source);
                return Err(TransformError::new(message));
            }
            Some(KeyLookupOutcome::NotFound) if has_miss_edge => {
                outputs.push_to(MISS, message);
                return Ok(StepProgress::Done);
            }
            Some(KeyLookupOutcome::NotFound) if self.on_miss == LookupMissPolicy::Error => {
                let keys = self.key_names().collect::<Vec<_>>().join("`, `");
                let message = format!("`{}` has no match for the key in `{keys}`", self.source);
                return Err(TransformError::new(message));
            }
            _ => {}
        }
        if let Some(value) = after_result.and_then(|result| self.value(&result)) {
            self.adopt_decimal_mark(&mut message, &value);
            self.write(&mut message.payload, "payload", value)?;
        }
        if let Some((mut image, value)) =
            before.zip(before_result.and_then(|outcome| self.value(&outcome)))
        {
            self.write(&mut image, "before image", value)?;
            message.before = Some(image.bytes());
        }
        self.schemas.retype(self, &mut message);
        outputs.push(message);
        Ok(StepProgress::Done)
    }

    /// Returns the value of each placeholder, which is null for a field of the payload.
    fn context_values(&self, message: &Message) -> Vec<Value> {
        self.placeholders
            .iter()
            .map(|placeholder| placeholder.in_context(message).as_deref().into())
            .collect()
    }

    /// Returns the result for an image's key, or `None` if it must be fetched first.
    fn resolve(
        &self,
        step: usize,
        image: &mut Payload,
        context: &[Value],
        nulls: NullRule,
        results: &mut LookupResults,
    ) -> Result<Option<KeyLookupOutcome>, TransformError> {
        let root = image.value().map_err(|_| {
            TransformError::new("the payload is not JSON, so the lookup key cannot be read")
        })?;
        let mut values = Vec::with_capacity(self.keys.len());
        for path in &self.keys {
            match get_path(root, path).filter(|value| !nulls.is_null(value)) {
                // A missing key never matches.
                None => return Ok(Some(KeyLookupOutcome::NotFound)),
                Some(Value::Array(_) | Value::Object(_)) => {
                    let message = format!(
                        "`{path}` is an array or object, which cannot be used as a lookup key"
                    );
                    return Err(TransformError::new(message));
                }
                Some(value) => values.push(value),
            }
        }

        // A request's body can carry null, arrays and objects, so the source judges these values.
        for (placeholder, in_context) in self.placeholders.iter().zip(context) {
            values.push(match placeholder {
                Placeholder::Field(path) => get_path(root, path)
                    .filter(|value| !nulls.is_null(value))
                    .unwrap_or(&Value::Null),
                _ => in_context,
            });
        }
        if values.iter().all(|value| value.is_null()) {
            return Ok(Some(KeyLookupOutcome::NotFound));
        }
        results.get(step, &values, &self.cache)
    }

    /// Returns the value to write for a result, if any.
    fn value(&self, result: &KeyLookupOutcome) -> Option<Value> {
        match (result, self.on_miss) {
            (KeyLookupOutcome::Found(value), _) => Some((**value).clone()),
            (KeyLookupOutcome::Rejected(_), _)
            | (KeyLookupOutcome::NotFound, LookupMissPolicy::Keep | LookupMissPolicy::Error) => {
                None
            }
            (KeyLookupOutcome::NotFound, LookupMissPolicy::Null) => Some(Value::Null),
            (KeyLookupOutcome::NotFound, LookupMissPolicy::Default) => Some(self.default.clone()),
        }
    }

    /// Keeps the numbers in a result's text readable in the message that receives it (I12).
    fn adopt_decimal_mark(&self, message: &mut Message, result: &Value) {
        let own_mark = DecimalMark::from_message(message);
        let result_mark = match self.client().ok().and_then(|client| client.decimal_comma()) {
            Some(true) => Some(DecimalMark::Comma),
            Some(false) => Some(DecimalMark::Point),
            None => None,
        };

        if let Ok(root) = message.payload.value() {
            CombinedDecimalMark::of_pair((root, own_mark), (result, result_mark)).record(message);
        }
    }

    fn write(
        &self,
        image: &mut Payload,
        image_name: &str,
        value: Value,
    ) -> Result<(), TransformError> {
        let root = images::parse_mut(image, image_name)?;
        self.to.set(root, value).map_err(images::to_error)
    }
}
