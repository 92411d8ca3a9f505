//! The built-in connectors, and validation of documents against them.

use std::{collections::BTreeSet, sync::OnceLock};

use hermod_api::platform::{ConnectorDescriptor, ConnectorDirection, DocumentDiagnostic};
use hermod_connectors_kit::registry::ConnectorRegistry;
use hermod_engine::internal::Edition;
use hermod_engine::{ConnectorCatalog, ValidatedWorkflow, internal::reads_local_input};
use hermod_model::document::{BundleRef, ConnectorRef};
use hermod_sdk::{
    ConfigProblem, ConnectorSpec, PushProtocol, SourceOpener, internal::OptionSchema,
};
use hermod_storage::{ObjectKey, registry};
use serde_json::{Map, Value, json};

use crate::base::assignment::pin_problem;

/// Replaces encrypted secrets during validation. It is a reference because the values behind
/// references are not validated.
const PLACEHOLDER: &str = "${env:HERMOD_SEALED}";

/// Returns the connectors that the binary has passed in.
pub(crate) fn installed() -> &'static dyn ConnectorRegistry {
    #[cfg(test)]
    hermod_connectors::internal::install();

    hermod_connectors_kit::registry::installed()
}

pub(super) fn built() -> ConnectorCatalog {
    ConnectorCatalog {
        sources: installed().sources(),
        sinks: installed().sinks(),
    }
}

/// Returns all connectors with one version of the defaults for new documents. An older member would
/// reject the keys that later versions add.
pub(crate) fn connectors_with_defaults(version: u8) -> &'static [ConnectorDescriptor] {
    const VERSIONS: usize = hermod_engine::internal::DEFAULTS_VERSION as usize;
    static EARLIER: [OnceLock<Vec<ConnectorDescriptor>>; VERSIONS] =
        [const { OnceLock::new() }; VERSIONS];

    let Some(earlier) = EARLIER.get(usize::from(version)) else {
        return connectors();
    };
    earlier.get_or_init(|| {
        let mut all = connectors().to_vec();
        for connector in &mut all {
            connector.schema =
                hermod_host::bundle::defaults::with_defaults_of(connector.schema.take(), version);
        }
        all
    })
}

/// Returns the schema of a connector's configuration.
pub(crate) fn schema(direction: ConnectorDirection, kind: &str) -> Option<&'static Value> {
    let mut candidate = connectors().iter();
    let candidate =
        candidate.find(|candidate| candidate.direction == direction && candidate.kind == kind);
    candidate.map(|connector| &connector.schema)
}

/// Returns the roles of the options of the source and the sink of a document's type.
pub(crate) fn option_roles(document: &serde_json::Map<String, Value>) -> hermod_sdk::OptionRoles {
    let kind = ConnectorRef::from(document).kind();
    let of_type = connectors()
        .iter()
        .filter(|connector| connector.kind == kind);
    hermod_sdk::OptionRoles::of_all(of_type.map(|connector| &connector.schema))
}

/// Returns every connector, sources first.
pub(crate) fn connectors() -> &'static [ConnectorDescriptor] {
    static ALL: OnceLock<Vec<ConnectorDescriptor>> = OnceLock::new();
    ALL.get_or_init(|| {
        let sources = installed().sources().iter().map(|entry| {
            let guarantees = json!({
                "rereadable": entry.spec.rereadable,
                "push": entry.push.is_some(),
                "locality": entry.spec.locality,
                "verified_with": entry.verified(),
            });
            connector(
                ConnectorDirection::Source,
                &entry.spec,
                entry.schema(),
                entry.example(),
                guarantees,
            )
        });
        let sinks = installed().sinks().iter().map(|entry| {
            let guarantees = json!({
                "confirms": entry.spec.confirms,
                "repeats": entry.spec.repeats,
                "locality": entry.spec.locality,
                "verified_with": entry.verified(),
                "batch": entry.batch().map(|batch| {
                    json!({"messages": batch.messages, "bytes": batch.bytes})
                }),
            });
            connector(
                ConnectorDirection::Sink,
                &entry.spec,
                entry.schema(),
                entry.example(),
                guarantees,
            )
        });
        sources.chain(sinks).collect()
    })
}

fn connector(
    direction: ConnectorDirection,
    spec: &ConnectorSpec,
    schema: Value,
    example: Value,
    guarantees: Value,
) -> ConnectorDescriptor {
    ConnectorDescriptor {
        direction,
        kind: spec.kind.to_owned(),
        title: spec.title.to_owned(),
        summary: spec.summary.to_owned(),
        stability: json!(spec.stability)
            .as_str()
            .unwrap_or_default()
            .to_owned(),
        schema,
        example,
        promises: guarantees,
    }
}

/// Validates a stored bundle with decrypted secrets, and compiles it to a plan. Unknown keys in
/// steps are ignored.
pub(crate) fn check(bundle: &Value) -> Result<ValidatedWorkflow, Vec<DocumentDiagnostic>> {
    check_with_unknown_keys(bundle).0
}

/// Like [`check`], but also returns the ignored keys.
pub(crate) fn check_with_unknown_keys(
    bundle: &Value,
) -> (
    Result<ValidatedWorkflow, Vec<DocumentDiagnostic>>,
    Vec<ConfigProblem>,
) {
    let (validated, unknown_keys) = ValidatedWorkflow::ignoring_unknown_keys(bundle, &built());
    let validated = validated.map_err(|problems| {
        problems
            .iter()
            .map(|problem| to_diagnostic(problem, false))
            .collect()
    });
    (validated, unknown_keys)
}

/// Returns the pointers of the unknown keys in a bundle's steps. Secrets may be encrypted.
pub(crate) fn ignored_keys(bundle: &Value) -> Vec<String> {
    let mut bundle = bundle.clone();
    replace_secrets(&mut bundle);
    let (_, unknown_keys) = check_with_unknown_keys(&bundle);
    unknown_keys.into_iter().map(|key| key.pointer).collect()
}

/// Returns all errors and warnings for a bundle. Secrets may be encrypted.
pub(crate) fn validate(bundle: &Value) -> Vec<DocumentDiagnostic> {
    let mut bundle = bundle.clone();
    replace_secrets(&mut bundle);
    let (validated, unknown_keys) = check_with_unknown_keys(&bundle);
    let mut diagnostics = match validated {
        Ok(validated) => {
            let warnings = validated.warnings.iter();
            let mut diagnostics: Vec<DocumentDiagnostic> = warnings
                .map(|warning| to_diagnostic(warning, true))
                .collect();
            diagnostics.extend(run_embedded_tests(&bundle, &validated));
            diagnostics
        }
        Err(problems) => problems,
    };
    diagnostics.extend(unknown_keys.iter().map(|key| to_diagnostic(key, false)));
    if let Some(message) = pin_problem(&bundle) {
        diagnostics.push(DocumentDiagnostic {
            pointer: "/workflow".to_owned(),
            message,
            warning: false,
        });
    }
    diagnostics
}

/// Runs a workflow's embedded tests. Failures are warnings, unless the workflow requires its tests
/// to pass.
fn run_embedded_tests(bundle: &Value, validated: &ValidatedWorkflow) -> Vec<DocumentDiagnostic> {
    let Some(workflow) = BundleRef::from(bundle).workflow().members() else {
        return Vec::new();
    };
    // Tests can take seconds, and must not block other requests.
    match tokio::task::block_in_place(|| hermod_engine::run_tests(workflow, &validated.plan)) {
        Ok(tests) => {
            let problems = tests.problems();
            problems
                .map(|problem| to_diagnostic(&problem, !tests.must_pass))
                .collect()
        }
        Err(problems) => problems
            .iter()
            .map(|problem| to_diagnostic(problem, false))
            .collect(),
    }
}

/// Validates a source or sink by wrapping it in a minimal workflow. The existence of a sink's
/// member sinks is checked on save.
pub(crate) fn validate_connection(
    direction: ConnectorDirection,
    document: &Value,
) -> Vec<DocumentDiagnostic> {
    let mut document = document.clone();
    replace_secrets(&mut document);
    let members = member_keys(direction, &document);
    let members: Vec<Value> = members
        .iter()
        .map(|key| json!({"id": &*key.id, "type": "stdout", "config": {}}))
        .collect();
    let (section, pointer) = match direction {
        ConnectorDirection::Source => ("sources", "/sources/0"),
        ConnectorDirection::Sink => ("sinks", "/sinks/0"),
    };
    let mut bundle = minimal_bundle(section, &document, &members);
    if !ConnectorRef::from(&document).lanes().is_null() {
        // Whether there is one is checked with each workflow that uses the sink.
        bundle["workflow"]["shard_key"] = "key".into();
    }

    // It has no edition of its own, and is checked again with each workflow that uses it.
    let mut by_edition = Edition::all().map(|edition| {
        bundle["workflow"]["edition"] = edition.number().into();
        diagnostics_under(&bundle, pointer)
    });
    let is_valid = |problems: &Vec<DocumentDiagnostic>| problems.iter().all(|it| it.warning);
    let first = by_edition.next().unwrap_or_default();
    if is_valid(&first) {
        return first;
    }
    by_edition.find(is_valid).unwrap_or(first)
}

/// Returns the errors and warnings of one part of a bundle, with pointers into that part.
fn diagnostics_under(bundle: &Value, part: &str) -> Vec<DocumentDiagnostic> {
    validate(bundle)
        .into_iter()
        .filter_map(|problem| {
            let pointer = problem.pointer.strip_prefix(part)?.to_owned();
            Some(DocumentDiagnostic { pointer, ..problem })
        })
        .collect()
}

/// Returns the member sinks that a sink writes through.
pub(crate) fn member_keys(direction: ConnectorDirection, document: &Value) -> BTreeSet<ObjectKey> {
    match document.as_object() {
        Some(sink) if direction == ConnectorDirection::Sink => registry::members_of(sink),
        _ => BTreeSet::new(),
    }
}

/// Wraps a source or sink in a minimal workflow with a stub at the other end. `members` are the
/// sinks that a sink writes through.
fn minimal_bundle(section: &str, document: &Value, members: &[Value]) -> Value {
    let id = ConnectorRef::from(document)
        .id_value()
        .cloned()
        .unwrap_or_else(|| "one".into());
    let (source, source_id, sink, sink_id) = if section == "sources" {
        let stub = json!({"id": "other", "type": "stdout", "config": {}});
        (document.clone(), id, stub, json!("other"))
    } else {
        let stub = json!({"id": "other", "type": "generator", "config": {"count": 1}});
        (stub, json!("other"), document.clone(), id)
    };
    let mut sinks = vec![sink];
    sinks.extend_from_slice(members);
    json!({
        "workflow": {
            "id": "probe", "name": "probe",
            "nodes": [
                {"id": "n1", "type": "source", "ref_id": source_id},
                {"id": "n2", "type": "sink", "ref_id": sink_id},
            ],
            "edges": [{"id": "e1", "source_id": "n1", "target_id": "n2"}],
        },
        "sources": [source],
        "sinks": sinks,
    })
}

/// A source or sink configured for a connection test.
pub(crate) enum ProbeTarget {
    Source(SourceOpener),
    Sink(std::sync::Arc<dyn hermod_sdk::SinkFactory>),
}

/// Configures a source or sink with decrypted secrets, along with its member sinks.
pub(crate) fn configure(
    direction: ConnectorDirection,
    document: &Value,
    members: &[Value],
) -> Result<ProbeTarget, String> {
    let section = match direction {
        ConnectorDirection::Source => "sources",
        ConnectorDirection::Sink => "sinks",
    };
    let validated = check(&minimal_bundle(section, document, members))
        .map_err(|problems| describe_errors(&problems))?;
    let plan = validated.plan;
    Ok(match direction {
        ConnectorDirection::Source => ProbeTarget::Source(plan.source.opener),
        ConnectorDirection::Sink => {
            let sink = plan.sinks.into_iter().next();
            ProbeTarget::Sink(sink.ok_or("the sink cannot be configured")?.factory)
        }
    })
}

/// Returns the protocol and path of a push source.
pub(crate) fn push_path(source: &Map<String, Value>) -> Option<(PushProtocol, String)> {
    let source = ConnectorRef::from(source);
    let kind = source.kind();
    let entry = installed()
        .sources()
        .iter()
        .find(|entry| entry.spec.kind == kind)?;
    // The source is not opened: its path is reserved even if its secret is missing or another key is invalid.
    let protocol = entry.push?;
    let path = source.config().get("path");
    let default = OptionSchema::from(schema(ConnectorDirection::Source, kind)?)
        .property("path")
        .default_value();
    let path = path.unwrap_or(default).as_str()?;
    Some((protocol, protocol.clean_path(path).to_owned()))
}

/// Returns whether a source can be read again from a position.
pub(crate) fn is_rereadable(source: &Map<String, Value>) -> bool {
    let kind = ConnectorRef::from(source).kind();
    installed()
        .sources()
        .iter()
        .any(|entry| entry.spec.kind == kind && entry.spec.rereadable && entry.push.is_none())
}

/// Returns whether a source reads files or input that only the node that runs it has.
pub(crate) fn is_local_source(source: ConnectorRef<'_>) -> bool {
    let kind = source.kind();
    installed()
        .sources()
        .iter()
        .find(|entry| entry.spec.kind == kind)
        .zip(schema(ConnectorDirection::Source, kind))
        .is_some_and(|(entry, schema)| {
            reads_local_input(entry.spec.locality, schema, source.config())
        })
}

/// Returns the stream that a sink publishes to subscribers, if any.
pub(crate) fn stream(sink: &Map<String, Value>) -> Option<String> {
    let sink = ConnectorRef::from(sink);
    sink.config()["stream"]
        .as_str()
        .filter(|_| sink.kind() == "sse")
        .map(str::to_owned)
}

/// Returns the name of a `queue` sink's queue.
pub(crate) fn queue(sink: &Map<String, Value>) -> Option<String> {
    let sink = ConnectorRef::from(sink);
    sink.config()["name"]
        .as_str()
        .filter(|_| sink.kind() == "queue")
        .map(str::to_owned)
}

/// Adds the default keys for new documents to a source or sink; see
/// [`hermod_sdk::apply_new_defaults`].
pub(crate) fn complete_new(
    version: u8,
    direction: ConnectorDirection,
    document: &mut Map<String, Value>,
    previous: Option<&Map<String, Value>>,
) {
    let kind = ConnectorRef::from(&*document).kind();
    let connector = connectors_with_defaults(version)
        .iter()
        .find(|connector| connector.direction == direction && connector.kind == kind);
    if let Some(connector) = connector {
        hermod_sdk::apply_new_defaults(document, &connector.schema, previous);
    }
}

/// Replaces every encrypted or redacted secret with a placeholder reference.
pub(crate) fn replace_secrets(value: &mut Value) {
    match value {
        Value::Object(members) => {
            let is_secret = members.len() == 1
                && members
                    .keys()
                    .all(|name| name == "$sealed" || name == "$secret");
            if is_secret {
                *value = PLACEHOLDER.into();
                return;
            }
            for member in members.values_mut() {
                replace_secrets(member);
            }
        }
        Value::Array(items) => items.iter_mut().for_each(replace_secrets),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Lists the errors among `problems` on one line.
pub(crate) fn describe_errors(problems: &[DocumentDiagnostic]) -> String {
    let lines: Vec<_> = problems
        .iter()
        .filter(|problem| !problem.warning)
        .map(|problem| format!("{}: {}", problem.pointer, problem.message))
        .collect();
    lines.join("; ")
}

pub(crate) fn to_diagnostic(problem: &ConfigProblem, warning: bool) -> DocumentDiagnostic {
    DocumentDiagnostic {
        pointer: problem.pointer.clone(),
        message: problem.message.clone(),
        warning,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_connector_example_is_valid() {
        for connector in connectors() {
            let document = json!({"id": "x", "type": connector.kind, "config": connector.example});
            let problems: Vec<_> = validate_connection(connector.direction, &document)
                .into_iter()
                .filter(|problem| !problem.warning)
                .collect();
            assert_eq!(problems, [], "{}", connector.kind);
        }
    }

    #[test]
    fn source_error_points_into_source_document() {
        let document = json!({"id": "x", "type": "file", "config": {"path": 7}});
        let problems = validate_connection(ConnectorDirection::Source, &document);
        assert!(
            problems
                .iter()
                .any(|problem| problem.pointer == "/config/path"),
            "{problems:?}"
        );
    }

    #[test]
    fn i10_encrypted_secret_validates_as_string() {
        let source = json!({
            "id": "in", "type": "webhook",
            "config": {"path": "orders", "secret": {"$sealed": "v1:x"}},
        });
        let problems = validate_connection(ConnectorDirection::Source, &source);
        assert!(
            problems.iter().all(|problem| problem.warning),
            "{problems:?}"
        );
        let Value::Object(source) = source else {
            unreachable!()
        };
        assert_eq!(
            push_path(&source),
            Some((PushProtocol::Webhook, "orders".to_owned()))
        );
    }

    #[test]
    fn sink_may_have_lanes_before_a_workflow_gives_it_a_shard_key() {
        let sink = json!({"id": "crm", "type": "http", "lanes": 8, "config": {"url": "http://127.0.0.1:9"}});
        let problems = validate_connection(ConnectorDirection::Sink, &sink);
        assert!(
            problems.iter().all(|problem| problem.warning),
            "{problems:?}"
        );
    }
}
