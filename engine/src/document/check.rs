//! Checks a document as a whole.

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
};

use hermod_sdk::{Problem, Problems, SourceOpener, Text};
use serde_json::Value;

use super::{
    BufferPlan, Catalog, Checked, DeliveryPlan, GraphDocument, SinkPlan, SourcePlan, WorkflowPlan,
    asked,
    connector::{self, Listed},
    custom::{BUFFER_SINK, DEAD_LETTER_SINK},
    graph::Drawn,
    group,
    keys::Keys,
    report::Report,
    schema,
    section::Section,
    workflow::{self, Head},
};
use crate::{
    graph::{self, SinkSet},
    several::{Member, Several},
};

/// Where a workflow names sinks that stand in no node.
const DEAD_LETTER_POINTER: &str = "/workflow/dead_letter_sink_id";
const BUFFER_POINTER: &str = "/workflow/buffer/sink_id";

/// Checks a bundle `{workflow, sources, sinks}` without I/O.
///
/// # Errors
/// Every problem at once, each with its JSON pointer.
pub fn check(bundle: &Value, catalog: &Catalog) -> Result<Checked, Problems> {
    let (checked, unknown_keys) = Checked::ignoring_unknown_keys(bundle, catalog);
    if unknown_keys.is_empty() {
        return checked;
    }
    let mut problems = checked.err().unwrap_or_default();
    for key in unknown_keys {
        problems.add(key.pointer, key.message);
    }
    Err(problems)
}

impl Checked {
    /// Checks a bundle like [`check`], but returns unknown keys in the configuration of steps separately instead of rejecting
    /// them. Earlier releases ignored such keys, and the workflows that they stored must keep running.
    pub fn ignoring_unknown_keys(
        bundle: &Value,
        catalog: &Catalog,
    ) -> (Result<Self, Problems>, Vec<Problem>) {
        let mut report = Report::default();
        let checked = match plan(bundle, catalog, &mut report) {
            Some(plan) if report.problems.is_empty() => Ok(Self {
                plan,
                warnings: report.warnings,
            }),
            _ => Err(report.problems),
        };
        (checked, report.unknown_keys)
    }
}

/// Returns a plan, or a report that says why there is none.
fn plan(bundle: &Value, catalog: &Catalog, report: &mut Report) -> Option<WorkflowPlan> {
    let mut whole = Section::new(bundle, "", report)?;
    let workflow = whole.value("workflow");
    if workflow.is_none() {
        let message = "`workflow` is missing; a bundle is `{workflow, sources, sinks}`";
        report.refuse("", message);
    }
    let schemas = schema::listed(&mut whole, report);
    let section = workflow.and_then(|value| Section::new(value, "/workflow", report));
    let head = section.map(|mut section| workflow::read(&mut section, &schemas, report));
    let defaults = head
        .as_ref()
        .map_or_else(DeliveryPlan::default, |head| head.delivery.clone());
    let sources = connector::sources(&mut whole, catalog, report);
    let sinks = connector::sinks(&mut whole, catalog, &defaults, report);
    whole.judge(&Keys::NONE, report);
    assemble(head?, &sources, sinks, report)
}

fn assemble(
    mut head: Head,
    sources: &[Listed<SourcePlan>],
    sinks: Vec<Listed<SinkPlan>>,
    report: &mut Report,
) -> Option<WorkflowPlan> {
    let mut drawn = head.graph.take()?;
    drawn.find_unknown_keys(report);
    drawn.tell("source", sources);
    drawn.tell("sink", &sinks);
    drawn.tell_source(&head.custom);
    let named = |key: &str| head.custom.get(key).and_then(Value::as_str);
    let apart = [
        (named(DEAD_LETTER_SINK), DEAD_LETTER_POINTER),
        (named(BUFFER_SINK), BUFFER_POINTER),
    ];
    let apart = apart.map(|(id, pointer)| id.map(|id| (id, pointer)));
    let apart: Vec<_> = apart.into_iter().flatten().collect();
    let places = sinks.iter();
    let places = places.map(|listed| (listed.id.clone(), listed.pointer.clone()));
    let places: Vec<_> = places.collect();
    let mut used = used_sinks(&drawn, sinks, &apart, report);
    let asked = asked::asked(&drawn, sources, report);
    let sharded = (&used.plans[..], &places[..]);
    head.sharding.settle(&mut drawn, sharded, report);
    let source = used_source(&drawn, sources, report);
    let graph = drawn.check(&used.ids, report);
    if let Some(graph) = &graph {
        check_memories(graph, &used.ids, head.buffer, report);
    }
    for plan in &used.plans {
        head.require.check(plan, report);
    }
    let acknowledge = head.level(
        source.as_ref().is_none_or(|source| source.rereadable),
        report,
    );
    used.plans.extend(used.apart);
    used.plans.extend(asked);
    Some(WorkflowPlan {
        acknowledge,
        id: head.id?,
        name: head.name?,
        active: head.active,
        buffer: head.buffer,
        source: source?,
        sinks: used.plans,
        graph: graph?,
    })
}

/// Refuses nodes that remember where they have nothing to write into, or would be taken for a sink.
fn check_memories(graph: &GraphDocument, sinks: &[Text], buffer: BufferPlan, report: &mut Report) {
    for node in &graph.nodes {
        let Some(kind) = graph::kind_that_remembers(&node.kind) else {
            continue;
        };
        if matches!(buffer, BufferPlan::Ring { .. }) {
            let message = format!(
                "a `ring` is in memory, and node `{}` remembers things that a restart must not lose; use `file`",
                node.id
            );
            report.refuse("/workflow/buffer/type", message);
        }
        if sinks.iter().any(|sink| **sink == *node.id) {
            let message = format!(
                "`{}` is also the id of a sink; give the `{kind}` another one",
                node.id
            );
            report.refuse("/workflow/nodes", message);
        }
    }
}

/// Returns the source that the graph's source node stands for.
fn used_source(
    drawn: &Drawn,
    sources: &[Listed<SourcePlan>],
    report: &mut Report,
) -> Option<SourcePlan> {
    check_references(drawn, "source", sources, report);
    let references = references(drawn, "source");
    let asked = asked::names(drawn);
    for listed in sources {
        if !references.contains(listed.id.as_str()) && !asked.contains(&listed.id) {
            let message = format!("source `{}` stands in no node and is not used", listed.id);
            report.warn(listed.pointer.as_str(), message);
        }
    }
    let plans = drawn.nodes_of("source").map(|(at, node)| {
        let listed = sources.iter().find(|listed| listed.id == node.ref_id)?;
        let plan = SourcePlan {
            node: Text::from(node.id.as_str()),
            ..listed.plan.clone()?
        };
        Some((at, plan))
    });
    let plans = plans.collect::<Option<Vec<_>>>()?;
    if plans.len() < 2 {
        return plans.into_iter().next().map(|(_, plan)| plan);
    }
    read_as_one(&plans, report)
}

/// Makes one source of several.
fn read_as_one(plans: &[(usize, SourcePlan)], report: &mut Report) -> Option<SourcePlan> {
    let (mut members, mut pushed) = (Vec::new(), Vec::new());
    let mut paths = HashMap::new();
    for (nth, (at, plan)) in plans.iter().enumerate() {
        let pointer = format!("/workflow/nodes/{at}");
        if plans[..nth].iter().any(|(_, before)| before.id == plan.id) {
            let message = format!(
                "source `{}` stands in another node already; lead several edges from that one",
                plan.id
            );
            report.refuse(&*pointer, message);
        }
        let factory = match &plan.opener {
            SourceOpener::Pull(factory) => factory,
            SourceOpener::Push { protocol, open, .. } => {
                // One that cannot be opened says why when the workflow starts.
                let path = open()
                    .ok()
                    .map(|source| (*protocol, source.path().to_owned()));
                let other = path.and_then(|path| paths.insert(path, &plan.id));
                if let Some(other) = other {
                    let message = format!("source `{}` has the same path as `{other}`", plan.id);
                    report.refuse(pointer, message);
                }
                pushed.push((plan.node.clone(), plan.opener.clone()));
                continue;
            }
        };
        members.push(Member {
            id: plan.id.clone(),
            node: plan.node.clone(),
            factory: factory.clone(),
        });
    }
    let (_, first) = plans.first()?;
    Some(SourcePlan {
        opener: SourceOpener::Pull(Arc::new(Several::new(members, pushed))),
        rereadable: plans.iter().all(|(_, plan)| plan.rereadable),
        ..first.clone()
    })
}

/// Sinks that a node stands for.
struct UsedSinks {
    /// All of them, in the document's order.
    ids: Vec<Text>,
    /// Those without a problem.
    plans: Vec<SinkPlan>,
    /// The sink that gets dead letters, and the one that keeps the buffer. In the plan they stand behind the others, and in no node.
    apart: Vec<SinkPlan>,
}

fn used_sinks(
    drawn: &Drawn,
    sinks: Vec<Listed<SinkPlan>>,
    apart: &[(&str, &str)],
    report: &mut Report,
) -> UsedSinks {
    check_references(drawn, "sink", &sinks, report);
    let references = references(drawn, "sink");
    for (at, (id, pointer)) in apart.iter().enumerate() {
        if !sinks.iter().any(|listed| listed.id == *id) {
            report.refuse(*pointer, format!("there is no sink `{id}`"));
        } else if references.contains(id) || apart[..at].iter().any(|(other, _)| other == id) {
            let message = format!("sink `{id}` has messages of its own; this needs another one");
            report.refuse(*pointer, message);
        }
    }
    let others = apart.iter().map(|(id, _)| *id);
    let spoken_for = references.iter().copied().chain(others).collect();
    let sinks = group::bind(sinks, &spoken_for, report);
    let mut used = UsedSinks {
        ids: Vec::new(),
        plans: Vec::new(),
        apart: Vec::new(),
    };
    for listed in sinks {
        if references.contains(listed.id.as_str()) {
            used.ids.push(Text::from(listed.id));
            used.plans.extend(listed.plan);
        } else if apart.iter().any(|(id, _)| *id == listed.id) {
            used.apart.extend(listed.plan);
        } else {
            let message = format!("sink `{}` stands in no node and is not used", listed.id);
            report.warn(listed.pointer, message);
        }
    }
    if used.ids.len() > SinkSet::MAX {
        let (count, most) = (used.ids.len(), SinkSet::MAX);
        report.refuse(
            "/sinks",
            format!("{count} sinks; a workflow has at most {most}"),
        );
        used.ids.truncate(SinkSet::MAX);
    }
    used
}

/// Returns the ids that nodes of a type stand for.
fn references<'a>(drawn: &'a Drawn, kind: &'a str) -> HashSet<&'a str> {
    drawn
        .nodes_of(kind)
        .map(|(_, node)| node.ref_id.as_str())
        .collect()
}

/// Refuses nodes that stand for a source or sink that is not there.
fn check_references<T>(drawn: &Drawn, kind: &str, listed: &[Listed<T>], report: &mut Report) {
    let known: HashSet<&str> = listed.iter().map(|one| one.id.as_str()).collect();
    for (at, node) in drawn.nodes_of(kind) {
        let reference = node.ref_id.as_str();
        if !reference.is_empty() && !known.contains(reference) {
            let message = format!("there is no {kind} `{reference}`");
            report.refuse(format!("/workflow/nodes/{at}/ref_id"), message);
        }
    }
}
