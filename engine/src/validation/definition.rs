//! Validates a complete workflow definition.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    sync::Arc,
};

use hermod_sdk::{ConfigProblem, ConfigProblems, SourceOpener, Text};
use serde_json::Value;

use super::{
    connection,
    connector::{self, DeclaredConnector},
    edition::{self, Edition},
    graph::DraftGraph,
    group,
    lanes::ShardingSettings,
    lookup_source, pitfalls, schema,
    short_form::{ExpandedWorkflow, expand_despite_errors, is_short_form},
    workflow::{self, WorkflowSettings},
};
use crate::{
    graph::{self, SinkSet},
    ingest::merged_source::{MergedSourceFactory, MergedSourceMember},
    plan::BufferLocation,
    plan::{
        BufferPlan, ConnectorCatalog, DeliveryPlan, DocumentSection, ExecutionPlan, KeySettings,
        SinkOptions, SinkPlan, SourceKey, SourcePlan, StepDocument, StoredHeaders, UnparsedKeys,
        ValidatedWorkflow, ValidationReport,
    },
};

/// Pointers to the keys that refer to sinks outside the graph.
const DEAD_LETTER_POINTER: &str = "/workflow/dead_letter_sink_id";
const BUFFER_POINTER: &str = "/workflow/buffer/sink_id";

/// Validates a `{workflow, sources, sinks}` bundle, or a workflow in the short form
/// `{id, source, steps, sink}`, without performing I/O.
///
/// # Errors
/// Returns all problems at once, each with its JSON pointer.
pub fn check(
    bundle: &Value,
    catalog: &ConnectorCatalog,
) -> Result<ValidatedWorkflow, ConfigProblems> {
    if !is_short_form(bundle) {
        return check_long_form(bundle, catalog);
    }

    let (ExpandedWorkflow { bundle, origins }, mut problems) = expand_despite_errors(bundle, None);
    let mut checked = match check_long_form(&bundle, catalog) {
        Ok(checked) if problems.is_empty() => checked,
        Ok(_) => return Err(problems),
        Err(remaining) => {
            problems.add_nested("", origins.relocate(&remaining));
            return Err(problems);
        }
    };
    for warning in &mut checked.warnings {
        warning.pointer = origins.original(&warning.pointer);
    }
    Ok(checked)
}

fn check_long_form(
    bundle: &Value,
    catalog: &ConnectorCatalog,
) -> Result<ValidatedWorkflow, ConfigProblems> {
    let (checked, unknown_keys) = ValidatedWorkflow::ignoring_unknown_keys(bundle, catalog);
    if unknown_keys.is_empty() {
        return checked;
    }
    let mut problems = checked.err().unwrap_or_default();
    for key in unknown_keys {
        problems.add(key.pointer, key.message);
    }
    Err(problems)
}

impl ValidatedWorkflow {
    /// Validates a bundle like [`check`], but returns unknown keys in step configurations
    /// separately instead of rejecting them. Earlier releases ignored such keys, and the workflows
    /// they stored must keep running.
    pub fn ignoring_unknown_keys(
        bundle: &Value,
        catalog: &ConnectorCatalog,
    ) -> (Result<Self, ConfigProblems>, Vec<ConfigProblem>) {
        let mut problems = ConfigProblems::default();
        let inlined = connection::inline(bundle, catalog, &mut problems);

        let mut report = ValidationReport::default();
        let plan = build_plan(&inlined.bundle, catalog, &mut report);
        for warning in &mut report.warnings {
            warning.pointer = inlined.origins.original(&warning.pointer);
        }
        problems.add_nested("", inlined.relocate(&report.problems));

        let checked = match plan {
            Some(plan) if problems.is_empty() => Ok(Self {
                plan: plan.into(),
                warnings: report.warnings,
            }),
            _ => Err(problems),
        };
        (checked, report.unknown_keys)
    }
}

/// Builds the plan, or adds the reasons it cannot be built to `report`.
fn build_plan(
    bundle: &Value,
    catalog: &ConnectorCatalog,
    report: &mut ValidationReport,
) -> Option<ExecutionPlan> {
    let mut root = DocumentSection::new(bundle, "", report)?;
    root.value(edition::KEY);
    let edition = Edition::of(bundle).unwrap_or_else(|problem| {
        report.error(problem.pointer, problem.message);
        Edition::LATEST
    });

    let workflow = root.value("workflow");
    if workflow.is_none() {
        let message = "`workflow` is missing; a document has the form `{workflow, sources, sinks}`, \
                       or the short form `{id, source, steps, sink}`";
        report.error("", message);
    }
    let schemas = schema::read_bundled(&mut root, report);
    let section = workflow.and_then(|value| DocumentSection::new(value, "/workflow", report));
    let settings = section.map(|mut section| workflow::read(&mut section, &schemas, report));
    let defaults = settings
        .as_ref()
        .map_or_else(DeliveryPlan::default, |settings| settings.delivery.clone());
    let sources = connector::sources(&mut root, catalog, edition, report);
    let sinks = connector::sinks(&mut root, catalog, edition, &defaults, report);
    root.check_unread_keys(&UnparsedKeys::NONE, report);
    pitfalls::warn_of_unwritable_deletes(bundle, report);
    pitfalls::warn_of_windows_without_unit(bundle, report);
    assemble(settings?, &sources, sinks, edition, report)
        .inspect(|plan| super::queue::check(plan, edition, report))
}

fn assemble(
    mut settings: WorkflowSettings,
    sources: &[DeclaredConnector<SourcePlan>],
    sinks: Vec<DeclaredConnector<SinkPlan>>,
    edition: Edition,
    report: &mut ValidationReport,
) -> Option<ExecutionPlan> {
    let mut draft = settings.graph.take()?;
    draft.find_unknown_keys(report);
    draft.set_formats("source", sources);
    draft.set_formats("sink", &sinks);

    let auxiliary: Vec<_> = [
        (
            settings.options.dead_letter_sink.as_deref(),
            DEAD_LETTER_POINTER,
        ),
        (
            settings.options.buffer_location.remote_sink(),
            BUFFER_POINTER,
        ),
    ]
    .into_iter()
    .filter_map(|(id, pointer)| Some((id?, pointer)))
    .collect();
    let used = used_sinks(
        &draft,
        sinks,
        &auxiliary,
        &settings.sharding,
        edition,
        report,
    );
    let lookup_sources = lookup_source::lookup_sources(&draft, sources, report);
    let source = used_source(&draft, sources, report);
    let has_local_source = draft.steps_of_kind("source").any(|(_, step)| {
        sources
            .iter()
            .any(|declared| declared.id == step.ref_id && declared.settings.is_local)
    });
    let graph = draft.check(&used.ids, report);
    let steps: Vec<&StepDocument> = match &graph {
        Some(graph) => graph.nodes.iter().collect(),
        None => draft.steps().collect(),
    };
    check_stateful_operators(&steps, &used.ids, settings.buffer, report);
    for plan in &used.plans {
        settings.require.check(plan, report);
    }
    let trusts_replicas = edition.replicates_every_source()
        && settings.options.buffer_location == BufferLocation::Cluster
        && !has_local_source;
    let is_rereadable = source.as_ref().is_none_or(|source| source.rereadable);
    let has_queue = used.plans.iter().any(|plan| plan.factory.queue().is_some());
    let trusts_log = trusts_replicas || (has_queue && edition.acknowledges_queues_from_log());
    let acknowledge = settings.level(is_rereadable && !trusts_log, report);

    let source = source?;
    settings.options.replicates_source = is_rereadable && trusts_replicas;
    set_key_options(&mut settings, sources, &steps, edition);
    settings.options.checks = edition.checks();
    settings.options.stops_at_oversized = sources.iter().any(|declared| {
        *declared.id == *source.id && declared.settings.stops_at_oversized == Some(true)
    });
    Some(ExecutionPlan {
        acknowledge,
        id: settings.id?,
        name: settings.name?,
        active: settings.active,
        buffer: settings.buffer,
        options: settings.options,
        source,
        lookup_sources,
        sinks: used.plans,
        sink_options: used.options,
        auxiliary_sinks: used.auxiliary,
        graph: graph?,
    })
}

fn set_key_options(
    settings: &mut WorkflowSettings,
    sources: &[DeclaredConnector<SourcePlan>],
    steps: &[&StepDocument],
    edition: Edition,
) {
    let options = &mut settings.options;
    options.key_settings = key_settings(sources, steps);
    options.isolates_keys = edition.isolates_keys();
    if edition.isolates_keys() {
        options.stored_headers = stored_headers(sources, steps);
    }
}

fn stored_headers(
    sources: &[DeclaredConnector<SourcePlan>],
    steps: &[&StepDocument],
) -> StoredHeaders {
    let patterns = |step: &&StepDocument| {
        let is_own = |id: &str| step.kind == "source" && step.ref_id == id;
        let source = sources.iter().find(|source| is_own(&source.id))?;
        Some((step.id.clone(), source.settings.stored_headers.clone()))
    };
    let headers = StoredHeaders(steps.iter().filter_map(patterns).collect());
    if headers.is_empty() {
        return StoredHeaders::default();
    }
    headers
}

fn key_settings(sources: &[DeclaredConnector<SourcePlan>], steps: &[&StepDocument]) -> KeySettings {
    let mut settings = KeySettings::default();
    for source in sources {
        let configured = source.settings.key.clone();
        let (key, fingerprint) = configured.unwrap_or((SourceKey::Default, 0));
        settings.fingerprint = settings.fingerprint.wrapping_add(fingerprint);

        for step in steps {
            if step.kind == "source" && step.ref_id == source.id {
                settings.sources.insert(step.id.clone(), key.clone());
            }
        }
    }

    if settings.fingerprint == 0 {
        settings.sources.clear();
    }
    settings
}

/// Rejects stateful operators that have no durable buffer for their state, or whose ID collides
/// with a sink's.
fn check_stateful_operators(
    steps: &[&StepDocument],
    sinks: &[Text],
    buffer: BufferPlan,
    report: &mut ValidationReport,
) {
    for step in steps {
        let Some(kind) = graph::stateful_kind(&step.kind) else {
            continue;
        };
        if matches!(buffer, BufferPlan::Ring { .. }) {
            let message = format!(
                "step `{}` has state that must survive a restart, but a `ring` buffer is in memory. Use `file`",
                step.id
            );
            report.error("/workflow/buffer/type", message);
        }
        if sinks.iter().any(|sink| **sink == *step.id) {
            let message = format!(
                "`{}` is also the ID of a sink. Give the `{kind}` step a different ID",
                step.id
            );
            report.error("/workflow/nodes", message);
        }
    }
}

/// Returns the source that the graph's source steps refer to.
fn used_source(
    draft: &DraftGraph,
    sources: &[DeclaredConnector<SourcePlan>],
    report: &mut ValidationReport,
) -> Option<SourcePlan> {
    check_references(draft, "source", sources, report);
    let references = references(draft, "source");
    let lookups = lookup_source::source_ids(draft);
    for declared in sources {
        if !references.contains(declared.id.as_str()) && !lookups.contains(&declared.id) {
            let message = format!("source `{}` is not used by any step", declared.id);
            report.warn(declared.pointer.as_str(), message);
        }
    }
    let plans = draft.steps_of_kind("source").map(|(index, step)| {
        let declared = sources.iter().find(|source| source.id == step.ref_id)?;
        let plan = SourcePlan {
            node: Text::from(step.id.as_str()),
            ..declared.plan.clone()?
        };
        Some((index, plan))
    });
    let plans = plans.collect::<Option<Vec<_>>>()?;
    if plans.len() < 2 {
        return plans.into_iter().next().map(|(_, plan)| plan);
    }
    merge_sources(&plans, report)
}

/// Merges several sources into one.
fn merge_sources(
    plans: &[(usize, SourcePlan)],
    report: &mut ValidationReport,
) -> Option<SourcePlan> {
    let (mut members, mut pushed) = (Vec::new(), Vec::new());
    let mut paths = HashMap::new();
    for (ordinal, (index, plan)) in plans.iter().enumerate() {
        let pointer = format!("/workflow/nodes/{index}");
        if plans[..ordinal]
            .iter()
            .any(|(_, earlier)| earlier.id == plan.id)
        {
            let message = format!(
                "source `{}` is already used by another step. Add more edges from that step instead",
                plan.id
            );
            report.error(&*pointer, message);
        }
        let factory = match &plan.opener {
            SourceOpener::Pull(factory) => factory,
            SourceOpener::Push { protocol, open, .. } => {
                // A source that cannot be opened reports its error when the workflow starts.
                let path = open()
                    .ok()
                    .map(|source| (*protocol, source.path().to_owned()));
                let owner = path.and_then(|path| paths.insert(path, &plan.id));
                if let Some(owner) = owner {
                    let message = format!("source `{}` has the same path as `{owner}`", plan.id);
                    report.error(pointer, message);
                }
                pushed.push((plan.node.clone(), plan.opener.clone()));
                continue;
            }
        };
        members.push(MergedSourceMember {
            id: plan.id.clone(),
            source_step: plan.node.clone(),
            factory: factory.clone(),
        });
    }
    let (_, first) = plans.first()?;
    Some(SourcePlan {
        opener: SourceOpener::Pull(Arc::new(MergedSourceFactory::new(members, pushed))),
        rereadable: plans.iter().all(|(_, plan)| plan.rereadable),
        ..first.clone()
    })
}

/// The sinks that the workflow refers to.
struct UsedSinks {
    /// IDs of the sinks in the graph, in definition order.
    ids: Vec<Text>,
    /// Plans of those that are valid.
    plans: Vec<SinkPlan>,
    options: BTreeMap<Text, SinkOptions>,
    /// The dead-letter sink and the remote buffer sink. They are not in the graph.
    auxiliary: Vec<SinkPlan>,
}

fn used_sinks(
    draft: &DraftGraph,
    sinks: Vec<DeclaredConnector<SinkPlan>>,
    auxiliary: &[(&str, &str)],
    sharding: &ShardingSettings,
    edition: Edition,
    report: &mut ValidationReport,
) -> UsedSinks {
    check_references(draft, "sink", &sinks, report);
    let references = references(draft, "sink");
    for (index, (id, pointer)) in auxiliary.iter().enumerate() {
        if !sinks.iter().any(|declared| declared.id == *id) {
            report.error(*pointer, format!("sink `{id}` does not exist"));
        } else if references.contains(id) || auxiliary[..index].iter().any(|(other, _)| other == id)
        {
            let message =
                format!("sink `{id}` is already in use; this setting requires a dedicated sink");
            report.error(*pointer, message);
        }
    }
    let auxiliary_ids = auxiliary.iter().map(|(id, _)| *id);
    let in_use = references.iter().copied().chain(auxiliary_ids).collect();
    let sinks = group::bind(sinks, &in_use, report);
    let mut used = UsedSinks {
        ids: Vec::new(),
        plans: Vec::new(),
        options: BTreeMap::new(),
        auxiliary: Vec::new(),
    };
    for declared in sinks {
        if references.contains(declared.id.as_str()) {
            let options = sink_options(&declared, sharding, edition, report);
            used.options.insert(declared.id.as_str().into(), options);
            used.ids.push(Text::from(declared.id));
            used.plans.extend(declared.plan);
        } else if auxiliary.iter().any(|(id, _)| *id == declared.id) {
            used.auxiliary.extend(declared.plan);
        } else {
            let message = format!("sink `{}` is not used by any step", declared.id);
            report.warn(declared.pointer, message);
        }
    }
    if used.ids.len() > SinkSet::MAX {
        let (count, max) = (used.ids.len(), SinkSet::MAX);
        report.error(
            "/sinks",
            format!("the workflow has {count} sinks, but the maximum is {max}"),
        );
        used.ids.truncate(SinkSet::MAX);
    }
    used
}

fn sink_options(
    declared: &DeclaredConnector<SinkPlan>,
    sharding: &ShardingSettings,
    edition: Edition,
    report: &mut ValidationReport,
) -> SinkOptions {
    let lanes = sharding.lanes_of(declared, edition, report);
    let dead_letter_after_ms = declared.settings.dead_letter_after_ms;
    if dead_letter_after_ms.is_some()
        && declared
            .plan
            .as_ref()
            .is_some_and(|plan| plan.factory.queue().is_some())
    {
        report.warn(
            format!("{}/dead_letter_after", declared.pointer),
            "has no effect on a queue. Use `max_receives`",
        );
    } else if dead_letter_after_ms.is_some() && lanes.is_none() {
        let message = "has no effect, because this sink writes all messages in one order";
        report.warn(format!("{}/dead_letter_after", declared.pointer), message);
    }

    SinkOptions {
        ignores_table_events: declared.settings.ignores_table_events == Some(true),
        rate_limit: declared.settings.rate_limit,
        dead_letter_after_ms: dead_letter_after_ms
            .or(edition.dead_letter_after_ms())
            .filter(|_| lanes.is_some()),
        lanes,
        heal_within_ms: declared.plan.as_ref().and_then(|plan| {
            declared
                .settings
                .healing
                .resolve(plan.kind, &declared.pointer, edition, report)
        }),
    }
}

/// Returns the IDs that steps of the given type refer to.
fn references<'a>(draft: &'a DraftGraph, kind: &'a str) -> HashSet<&'a str> {
    draft
        .steps_of_kind(kind)
        .map(|(_, step)| step.ref_id.as_str())
        .collect()
}

/// Rejects steps that refer to an undefined source or sink.
fn check_references<T>(
    draft: &DraftGraph,
    kind: &str,
    declared: &[DeclaredConnector<T>],
    report: &mut ValidationReport,
) {
    let defined: HashSet<&str> = declared
        .iter()
        .map(|connector| connector.id.as_str())
        .collect();
    for (index, step) in draft.steps_of_kind(kind) {
        let reference = step.ref_id.as_str();
        if !reference.is_empty() && !defined.contains(reference) {
            let message = format!("{kind} `{reference}` does not exist");
            report.error(format!("/workflow/nodes/{index}/ref_id"), message);
        }
    }
}
