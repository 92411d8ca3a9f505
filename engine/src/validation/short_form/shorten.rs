//! Converts a linear workflow from the long form to the short form.

use std::collections::{BTreeSet, HashMap};

use hermod_model::document::{BundleRef, ConnectorRef, StepRef, WorkflowRef};
use serde_json::{Map, Value};

use super::{connector, expand_short_form, keys, step};

/// Why a workflow cannot be written in the short form.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotLinear {
    /// Messages can take more than one path after this step.
    #[error("the graph branches at step `{0}`")]
    Branches(String),
    /// Not all steps are on the path from the sources to the sinks.
    #[error("the steps do not form a single chain from the sources to the sinks")]
    NoChain,
    /// The short form would connect a source or sink that the graph does not use, or lack one.
    #[error("the document must define exactly the sources and sinks that the workflow uses")]
    Connectors,
}

/// Returns the short form of a `{workflow, sources, sinks}` bundle.
///
/// Every ID that stored data refers to is preserved. Edge IDs and the editor's layout are not.
///
/// # Errors
/// Fails if the short form cannot express the workflow.
pub fn to_short_form(bundle: &Value) -> Result<Value, NotLinear> {
    let workflow = BundleRef::from(bundle).workflow();
    let branches = sink_branches(workflow);
    let steps = chain(workflow, &branches)?;
    let sources = nodes_of_type(workflow, "source");
    // Operators, and messages from several sources, record the step at which a message entered.
    let keeps_step_ids = sources.len() > 1
        || steps
            .iter()
            .chain(branches.values().flatten())
            .any(|node| step::has_stored_state(node.kind()));

    let mut short = Map::new();
    short.insert("id".to_owned(), workflow_id(workflow).into());
    short.extend(members_except(
        workflow.members(),
        &["id", "nodes", "edges"],
    ));
    short.extend(members_except(
        bundle.as_object(),
        &["workflow", "sources", "sinks"],
    ));
    short.extend([connector_section(
        bundle,
        "source",
        keeps_step_ids,
        &branches,
    )]);
    if !steps.is_empty() {
        short.insert(
            "steps".to_owned(),
            steps
                .into_iter()
                .map(|node| shorten_step(node, ""))
                .collect(),
        );
    }
    short.extend([connector_section(bundle, "sink", false, &branches)]);

    let short = Value::Object(short);
    let expanded = expand_short_form(&short, None).map_err(|_| NotLinear::Connectors)?;
    for role in ["source", "sink"] {
        if references(BundleRef::from(&expanded.bundle).workflow(), role)
            != references(workflow, role)
        {
            return Err(NotLinear::Connectors);
        }
    }
    Ok(short)
}

/// The steps that lead to only one of several sinks, in order, by the ID of that sink's step.
type SinkBranches<'a> = HashMap<&'a str, Vec<StepRef<'a>>>;

fn sink_branches(workflow: WorkflowRef<'_>) -> SinkBranches<'_> {
    let sinks = nodes_of_type(workflow, "sink");
    let mut branches = SinkBranches::new();
    if sinks.len() < 2 {
        return branches;
    }

    for sink in sinks {
        let mut steps = Vec::new();
        let mut head = sink;
        while let Some(step) = exclusive_input(workflow, head).filter(|step| !steps.contains(step))
        {
            steps.insert(0, step);
            head = step;
        }
        branches.insert(id_of(sink), steps);
    }
    branches
}

/// Returns the step that is a node's only input, if it has no other output.
fn exclusive_input<'a>(workflow: WorkflowRef<'a>, node: StepRef<'_>) -> Option<StepRef<'a>> {
    let mut inputs = workflow.edges().filter(|edge| edge.enters(node));
    let edge = inputs.next().filter(|_| inputs.next().is_none())?;
    workflow.steps().find(|step| {
        edge.leaves(*step)
            && !step.is_connector()
            && targets(workflow, *step).is_ok_and(|targets| targets.len() == 1)
    })
}

/// Returns the steps between the sources and the sinks' branches, in order.
fn chain<'a>(
    workflow: WorkflowRef<'a>,
    branches: &SinkBranches<'a>,
) -> Result<Vec<StepRef<'a>>, NotLinear> {
    let mut stage = nodes_of_type(workflow, "source");
    let sinks: BTreeSet<_> = nodes_of_type(workflow, "sink")
        .into_iter()
        .map(|sink| {
            let first_step = branches.get(id_of(sink)).and_then(|steps| steps.first());
            id_of(first_step.copied().unwrap_or(sink))
        })
        .collect();
    let mut remaining: Vec<_> = workflow
        .steps()
        .filter(|node| !node.is_connector())
        .filter(|node| !branches.values().flatten().any(|step| step == node))
        .collect();

    let mut steps = Vec::new();
    loop {
        let first = *stage.first().ok_or(NotLinear::NoChain)?;
        let next = targets(workflow, first)?;
        for other in &stage {
            if targets(workflow, *other)? != next {
                return Err(NotLinear::NoChain);
            }
        }

        if next == sinks {
            return remaining
                .is_empty()
                .then_some(steps)
                .ok_or(NotLinear::NoChain);
        }
        if next.len() > 1 {
            return Err(NotLinear::Branches(id_of(first).to_owned()));
        }

        stage = remaining
            .extract_if(.., |node| next.contains(id_of(*node)))
            .collect();
        steps.extend_from_slice(&stage);
    }
}

/// Returns the IDs of the steps that receive a step's output.
fn targets<'a>(
    workflow: WorkflowRef<'a>,
    node: StepRef<'_>,
) -> Result<BTreeSet<&'a str>, NotLinear> {
    let mut targets = BTreeSet::new();
    for edge in workflow.edges().filter(|edge| edge.leaves(node)) {
        if !edge.branch().is_empty() || !targets.insert(edge.target_id()) {
            return Err(NotLinear::Branches(id_of(node).to_owned()));
        }
    }
    Ok(targets)
}

fn shorten_step(node: StepRef<'_>, prefix: &str) -> Value {
    let kind = node.kind();
    let config = members_except(node.config().as_object(), &[]);
    let argument = step::main_option(kind)
        .and_then(|key| config.get(key))
        .filter(|value| config.len() == 1 && !value.is_object())
        .cloned();

    let mut short = Map::new();
    if id_of(node).strip_prefix(prefix) != Some(kind) {
        short.insert("id".to_owned(), node.id_value().clone());
    }
    short.insert(kind.to_owned(), argument.unwrap_or(Value::Object(config)));
    short.into()
}

/// Returns the key and the value of the section with the sources or sinks.
fn connector_section(
    bundle: &Value,
    role: &str,
    keeps_step_ids: bool,
    branches: &SinkBranches<'_>,
) -> (String, Value) {
    let list = format!("{role}s");
    let workflow = BundleRef::from(bundle).workflow();
    let nodes = nodes_of_type(workflow, role);
    let node_index = |document: ConnectorRef<'_>| {
        nodes
            .iter()
            .position(|node| node.ref_id() == Some(connector_id(document)))
    };

    // The first source step is the default entry point, so the order of the steps is kept.
    let mut documents: Vec<_> = bundle[&list]
        .as_array()
        .into_iter()
        .flatten()
        .map(ConnectorRef::from)
        .collect();
    documents.sort_by_key(|document| node_index(*document).unwrap_or(usize::MAX));

    let mut entries = Vec::new();
    for document in documents {
        let mut entry = shorten_connector(document, role, workflow_id(workflow));
        if keeps_step_ids
            && let Some(step_id) = node_index(document).map(|index| id_of(nodes[index]))
            && step_id != connector::derived_step_id(role, connector_id(document))
        {
            entry.insert(keys::STEP_ID.to_owned(), step_id.into());
        }
        if let Some(steps) = node_index(document)
            .and_then(|index| branches.get(id_of(nodes[index])))
            .filter(|steps| !steps.is_empty())
        {
            let prefix = connector::step_prefix(connector_id(document));
            let steps = steps.iter().map(|node| shorten_step(*node, &prefix));
            entry.insert(keys::SINK_STEPS.to_owned(), steps.collect());
        }
        entries.push(if entry.len() == 1 {
            document.kind().into()
        } else {
            entry.into()
        });
    }

    match <[Value; 1]>::try_from(entries) {
        Ok([single]) => (role.to_owned(), single),
        Err(several) => (list, several.into()),
    }
}

fn shorten_connector(document: ConnectorRef<'_>, role: &str, workflow: &str) -> Map<String, Value> {
    let kind = document.kind();
    let config = members_except(document.config().as_object(), &[]);
    let settings = members_except(document.members(), &["id", "type", "config"]);
    let needs_id = connector_id(document) != connector::derived_id(workflow, kind);
    let is_ambiguous = (needs_id && keys::has_id_option(role, kind))
        || connector::implies_csv(kind, |key| config.get(key))
        || config.keys().any(|key| keys::is_connector_setting(key))
        || settings.keys().any(|key| !keys::is_connector_setting(key));

    let mut short = Map::new();
    if needs_id {
        short.insert("id".to_owned(), connector_id(document).into());
    }
    short.insert("type".to_owned(), kind.into());
    if is_ambiguous {
        short.insert("config".to_owned(), config.into());
    } else {
        short.extend(config);
    }
    short.extend(settings);
    short
}

/// Returns the sources or sinks that the graph refers to.
fn references<'a>(workflow: WorkflowRef<'a>, role: &str) -> Vec<&'a Value> {
    workflow.steps_of(role).map(StepRef::ref_id_value).collect()
}

fn nodes_of_type<'a>(workflow: WorkflowRef<'a>, kind: &str) -> Vec<StepRef<'a>> {
    workflow.steps_of(kind).collect()
}

/// Returns an object's ID, which in the long form defaults to its name.
fn id_or_name<'a>(id: Option<&'a str>, name: Option<&'a str>) -> &'a str {
    id.filter(|id| !id.is_empty()).or(name).unwrap_or_default()
}

fn id_of(step: StepRef<'_>) -> &str {
    id_or_name(step.id(), step.name())
}

fn connector_id(connector: ConnectorRef<'_>) -> &str {
    id_or_name(connector.id(), connector.name())
}

fn workflow_id(workflow: WorkflowRef<'_>) -> &str {
    id_or_name(workflow.id(), workflow.name())
}

fn members_except(object: Option<&Map<String, Value>>, excluded: &[&str]) -> Map<String, Value> {
    let mut members = object.cloned().unwrap_or_default();
    members.retain(|key, _| !excluded.contains(&key.as_str()));
    members
}
