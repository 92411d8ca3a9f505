//! Expands the short form into the long form.

use std::collections::HashSet;

use hermod_model::document::StepRef;
use hermod_sdk::{ConfigProblems, nearest};
use serde_json::{Map, Value, json};

use super::{
    PointerMap, connection, connector,
    entry::{LocatedField, ShortEntry, find, reject_repeated_keys, take, to_object},
    keys, step,
};
use crate::{
    graph::is_step_type,
    plan::{ValidationReport, is_empty},
    validation::{connector::check_id, keys::IS_REFERENCE},
};

/// Takes the place of a missing or invalid workflow ID, so that the derived IDs are valid.
const SPARE_ID: &str = "workflow";

/// The long form of a workflow that was written in the short form.
#[derive(Debug)]
pub struct ExpandedWorkflow {
    /// The `{workflow, sources, sinks}` bundle.
    pub bundle: Value,
    /// Where each of its values was written.
    pub origins: PointerMap,
}

/// Expands a workflow in the short form. Its ID is `id`, else `default_id`, else `name`.
///
/// # Errors
/// Returns the problems in the document's structure. Options are left to [`check`](crate::check()).
pub fn expand_short_form(
    document: &Value,
    default_id: Option<&str>,
) -> Result<ExpandedWorkflow, ConfigProblems> {
    let (expanded, problems) = expand_despite_errors(document, default_id);
    if problems.is_empty() {
        Ok(expanded)
    } else {
        Err(problems)
    }
}

/// Expands as much of a workflow as possible, and returns the problems in its structure. If there
/// are any, the result serves only to find the remaining errors: what has been reported is left out
/// of it, or [replaced](PointerMap::is_stand_in).
pub fn expand_despite_errors(
    document: &Value,
    default_id: Option<&str>,
) -> (ExpandedWorkflow, ConfigProblems) {
    let mut problems = ConfigProblems::default();
    let mut options = top_level_fields(document, &mut problems);
    let id = resolve_id(&mut options, default_id, &mut problems);

    let mut sources = read_connectors(&mut options, "source", &id, &mut problems);
    let steps = take(&mut options, "steps")
        .map_or_default(|section| step::read(&section, "", &mut problems));
    let mut sinks = read_connectors(&mut options, "sink", &id, &mut problems);

    let auxiliary_sinks = connector::auxiliary_sinks(&options, &sinks);
    let sink_steps: Vec<_> = sinks
        .iter_mut()
        .map(|sink| read_sink_steps(sink, &auxiliary_sinks, &mut problems))
        .collect();
    for misplaced in sources
        .iter_mut()
        .filter_map(|source| take(&mut source.fields, keys::SINK_STEPS))
    {
        problems.add(
            &misplaced.pointer,
            "a source has no steps of its own. List them under the top-level `steps`",
        );
    }
    // These have been reported.
    options.retain(|field| keys::intended_section(&field.key).is_none());

    let lookup_sources = steps
        .iter()
        .chain(sink_steps.iter().flatten())
        .filter(|step| step.kind == "lookup")
        .filter_map(|step| Some(step.option("source")?.as_str()?.to_owned()))
        .collect();

    let mut chain = ChainBuilder::default();
    chain.append_connectors("source", &mut sources, &lookup_sources);
    for step in &steps {
        chain.append_step(step);
    }
    let trunk = chain.tails.clone();
    for (sink, own_steps) in sinks.iter_mut().zip(&sink_steps) {
        chain.tails.clone_from(&trunk);
        for step in own_steps {
            chain.append_step(step);
        }
        chain.append_connectors("sink", std::slice::from_mut(sink), &auxiliary_sinks);
    }

    let mut expanded = chain.finish(options, &sources, &sinks);
    connection::expand(&mut expanded.bundle, &mut expanded.origins);
    (expanded, problems)
}

/// Removes and parses the steps that only one sink's messages pass through.
fn read_sink_steps(
    sink: &mut ShortEntry,
    auxiliary_sinks: &HashSet<String>,
    problems: &mut ConfigProblems,
) -> Vec<ShortEntry> {
    let Some(section) = take(&mut sink.fields, keys::SINK_STEPS) else {
        return Vec::new();
    };

    if auxiliary_sinks.contains(sink.id()) {
        problems.add(
            &section.pointer,
            "a dead-letter sink, a buffer's sink or a member of a group cannot have steps",
        );
        return Vec::new();
    }
    step::read(&section, &connector::step_prefix(sink.id()), problems)
}

/// Returns the top-level keys, including those that are nested in `workflow` as in the long form.
fn top_level_fields(document: &Value, problems: &mut ConfigProblems) -> Vec<LocatedField> {
    let mut fields = LocatedField::new("", document.clone(), "").members();
    take(&mut fields, "$schema");
    if let Some(workflow) = take(&mut fields, "workflow") {
        if !workflow.value.is_object() {
            problems.add(
                &workflow.pointer,
                "must be an object. To name the workflow, use `id`",
            );
        }
        fields.extend(workflow.members());
    }
    reject_repeated_keys(&fields, problems);

    for LocatedField { key, pointer, .. } in &fields {
        if is_step_type(key) {
            let message = format!("`{key}` is a step. List it under `steps`, as `- {key}: …`");
            problems.add(pointer, message);
        } else if let Some(section) = keys::intended_section(key).filter(|section| section != key) {
            problems.add(
                pointer,
                format!("unknown key `{key}`. Did you mean `{section}`?"),
            );
        }
    }
    fields.retain(|field| !is_step_type(&field.key));

    // The content of a misspelled section is validated as if it were spelled correctly.
    let singular = |key: &str| key.trim_end_matches('s').to_owned();
    let mut present: HashSet<String> = fields
        .iter()
        .filter(|field| keys::SECTIONS.contains(&field.key.as_str()))
        .map(|field| singular(&field.key))
        .collect();
    for field in &mut fields {
        if let Some(section) = nearest(&field.key, keys::SECTIONS)
            && present.insert(singular(section))
        {
            section.clone_into(&mut field.key);
        }
    }
    fields
}

/// Returns the workflow's ID, and adds it to `fields` if it is derived. It is validated here so that
/// an invalid one is not reported again for each ID that contains it.
fn resolve_id(
    fields: &mut Vec<LocatedField>,
    default_id: Option<&str>,
    problems: &mut ConfigProblems,
) -> String {
    let mut report = ValidationReport::default();

    if let Some(field) = fields.iter_mut().find(|field| field.key == "id") {
        match field.value.as_str() {
            Some(id) => check_id(id, "", &mut report),
            None => report.error("", "must be a string"),
        }
        if !report.problems.is_empty() {
            field.value = SPARE_ID.into();
        }
        problems.add_nested(&field.pointer, report.problems);
        return field.value.as_str().unwrap_or_default().to_owned();
    }

    let name = find(fields, "name").and_then(|name| name.value.as_str());
    let mut id = default_id.or(name).unwrap_or_default().replace(' ', "-");
    check_id(&id, "", &mut report);
    if !report.problems.is_empty() {
        problems.add("", "`id` is missing. Name the workflow, as in `id: orders`");
        SPARE_ID.clone_into(&mut id);
    }
    fields.insert(0, LocatedField::new("id", id.as_str(), ""));
    id
}

/// Removes and parses `source` or `sources`, or `sink` or `sinks`.
fn read_connectors(
    fields: &mut Vec<LocatedField>,
    role: &str,
    workflow: &str,
    problems: &mut ConfigProblems,
) -> Vec<ShortEntry> {
    let singular = take(fields, role);
    let plural = take(fields, &format!("{role}s"));
    if let (Some(_), Some(plural)) = (&singular, &plural) {
        let message = format!("conflicts with `{role}`. List all {role}s under `{role}s`");
        problems.add(&plural.pointer, message);
    }

    let section = singular.or(plural);
    if let Some(section) = section.as_ref().filter(|section| !is_empty(&section.value)) {
        let connectors = connector::read(section, role, workflow, problems);
        // There are none if the section has too many entries.
        return if connectors.is_empty() {
            vec![ShortEntry::stand_in(role)]
        } else {
            connectors
        };
    }

    // A misspelled section has already been reported.
    let is_misspelled = fields
        .iter()
        .filter_map(|field| keys::intended_section(&field.key))
        .any(|intended| intended.starts_with(role));
    if !is_misspelled {
        let example = connector::example(role);
        problems.add(
            section.map_or_default(|section| section.pointer),
            format!("the workflow has no {role}. Add one, such as `{role}: {example}`"),
        );
    }
    vec![ShortEntry::stand_in(role)]
}

/// Builds a graph in stages, each of which receives the output of the previous one.
#[derive(Default)]
struct ChainBuilder {
    nodes: Vec<Value>,
    edges: Vec<Value>,
    /// The step IDs of the last stage.
    tails: Vec<Value>,
    origins: PointerMap,
}

impl ChainBuilder {
    fn append_connectors(
        &mut self,
        role: &str,
        connectors: &mut [ShortEntry],
        outside_graph: &HashSet<String>,
    ) {
        let mut stage = Vec::new();
        for entry in connectors
            .iter_mut()
            .filter(|entry| !outside_graph.contains(entry.id()))
        {
            let id = match take(&mut entry.fields, keys::STEP_ID) {
                Some(field) => field.value,
                None => connector::derived_step_id(role, entry.id()).into(),
            };
            let mut node = json!({"id": id, "type": role, "ref_id": entry.id()});
            if entry.is_reference() {
                node[IS_REFERENCE] = true.into();
            }
            self.add_node(node, entry);
            stage.push(id);
        }
        self.tails = stage;
    }

    fn append_step(&mut self, step: &ShortEntry) {
        let pointer = self.next_node_pointer();
        let node = step.to_long_form(
            |key| matches!(key, "id" | "type"),
            &pointer,
            &mut self.origins,
        );
        self.add_node(node, step);
        self.tails = vec![step.id().into()];
    }

    fn add_node(&mut self, node: Value, entry: &ShortEntry) {
        for tail in &self.tails {
            let pointer = format!("/workflow/edges/{}", self.edges.len());
            self.origins.insert(pointer, &entry.pointer);
            self.edges
                .push(json!({"source_id": tail, "target_id": StepRef::from(&node).id_value()}));
        }

        let pointer = self.next_node_pointer();
        self.origins.insert(pointer, &entry.pointer);
        self.nodes.push(node);
    }

    fn next_node_pointer(&self) -> String {
        format!("/workflow/nodes/{}", self.nodes.len())
    }

    fn finish(
        self,
        fields: Vec<LocatedField>,
        sources: &[ShortEntry],
        sinks: &[ShortEntry],
    ) -> ExpandedWorkflow {
        let mut origins = self.origins;
        for generated in ["/workflow", "/workflow/nodes", "/workflow/edges"] {
            origins.insert(generated, "");
        }

        let (top_level, options): (Vec<_>, Vec<_>) = fields
            .into_iter()
            .partition(|field| keys::BUNDLE.contains(&field.key.as_str()));
        let mut workflow = to_object(options, "/workflow", &mut origins);
        workflow.insert("nodes".to_owned(), self.nodes.into());
        workflow.insert("edges".to_owned(), self.edges.into());

        let mut bundle = Map::new();
        bundle.insert("workflow".to_owned(), workflow.into());
        for (list, entries) in [("sources", sources), ("sinks", sinks)] {
            let defined = entries.iter().filter(|entry| !entry.is_reference());
            let documents = defined.enumerate().map(|(index, entry)| {
                let pointer = format!("/{list}/{index}");
                entry.to_long_form(keys::is_connector_setting, &pointer, &mut origins)
            });
            bundle.insert(list.to_owned(), documents.collect());
        }
        bundle.extend(to_object(top_level, "", &mut origins));

        ExpandedWorkflow {
            bundle: bundle.into(),
            origins,
        }
    }
}
