//! Converts model graphs to engine graph documents.

use hermod_engine::{EdgeDocument, GraphDocument, StepDocument};
use serde_json::{Map, Value, json};

use super::graph::{
    ErrorPolicy, ModelGraph, ModelJoinKind, ModelPredicate, ModelStep, ModelStepKind,
    ModelWindowing,
};
use crate::kit::{edge, node};

impl ModelGraph {
    pub(super) fn document(&self) -> GraphDocument {
        let edges = self.edges.iter().map(|model_edge| -> EdgeDocument {
            edge(
                &self.nodes[model_edge.from].id,
                &self.nodes[model_edge.to].id,
                model_edge.branch,
            )
        });
        GraphDocument {
            nodes: self
                .nodes
                .iter()
                .map(|node| self.step_document(node))
                .collect(),
            edges: edges.collect(),
        }
    }

    fn step_document(&self, step: &ModelStep) -> StepDocument {
        let known_config = routing_config(&step.kind).or_else(|| transform_config(&step.kind));
        let (kind, mut config) = known_config.unwrap_or_else(|| self.endpoint_config(&step.kind));
        match step.on_error {
            ErrorPolicy::Fail => {}
            ErrorPolicy::Continue => config["on_error"] = "continue".into(),
            ErrorPolicy::Drop => config["on_error"] = "drop".into(),
        }
        let reference = match step.kind {
            ModelStepKind::Source => "in",
            ModelStepKind::Sink => &step.id,
            _ => "",
        };
        node(&step.id, kind, reference, config)
    }

    fn endpoint_config(&self, step_kind: &ModelStepKind) -> (&'static str, Value) {
        let by = |is_grouped: bool| if is_grouped { json!(["k"]) } else { json!([]) };
        match step_kind {
            ModelStepKind::Source => ("source", json!({})),
            ModelStepKind::Aggregate {
                is_grouped,
                windowing,
                time,
                is_live,
            } => {
                let mut config = json!({
                    "by": by(*is_grouped), "time": time, "idle": "0s",
                    "wait": if *is_live { "0s" } else { "300d" },
                    "compute": [
                        {"function": "count", "to": "count"},
                        {"function": "sum", "field": "n", "to": "sum"},
                        {"function": "max", "field": "k", "to": "of.max"}]
                });
                match windowing {
                    ModelWindowing::Windows { size, step } => {
                        config["size"] = format!("{size}ms").into();
                        config["step"] = format!("{step}ms").into();
                    }
                    ModelWindowing::Sessions { gap } => config["gap"] = format!("{gap}ms").into(),
                }
                ("aggregate", config)
            }
            ModelStepKind::Collect { merges: true } => ("collect", json!({"merge": true})),
            ModelStepKind::Collect { merges: false } => ("collect", json!({"field": "items"})),
            ModelStepKind::Count { is_grouped, is_sum } => {
                let mut config = json!({"by": by(*is_grouped), "to": "c"});
                if *is_sum {
                    config["field"] = "n".into();
                }
                ("count", config)
            }
            ModelStepKind::Deduplicate { is_grouped } => {
                ("deduplicate", json!({"by": by(*is_grouped)}))
            }
            ModelStepKind::Join {
                left,
                right,
                within,
                kind: join_kind,
            } => {
                let join_kind = match join_kind {
                    ModelJoinKind::Inner => "inner",
                    ModelJoinKind::Left => "left",
                    ModelJoinKind::Outer => "outer",
                };
                let config = json!({
                    "left": self.nodes[*left].id, "right": self.nodes[*right].id, "on": ["k"], "to": "joined",
                    "within": format!("{within}ms"), "kind": join_kind, "time": "at", "wait": "300d", "idle": "0s"
                });
                ("join", config)
            }
            ModelStepKind::Wait(ms) => ("wait", json!({"for": format!("{ms}ms")})),
            _ => ("sink", json!({})),
        }
    }
}

/// Returns the type and configuration of a step that only routes messages.
fn routing_config(step_kind: &ModelStepKind) -> Option<(&'static str, Value)> {
    Some(match step_kind {
        ModelStepKind::Filter(predicate) => ("filter", predicate.config()),
        ModelStepKind::Condition(predicate) => ("condition", predicate.config()),
        ModelStepKind::Switch(cases) => {
            let cases = cases
                .iter()
                .map(|case| json!({"label": case, "value": case}));
            let cases: Vec<_> = cases.collect();
            ("switch", json!({"field": "k", "cases": cases}))
        }
        ModelStepKind::Router(rules, are_programs) => {
            let rules = rules.iter().zip(["one", "two"]).map(|(rule, label)| {
                let mut config = if *are_programs {
                    json!({"vrl": rule.program()})
                } else {
                    rule.config()
                };
                config["label"] = label.into();
                config
            });
            ("router", json!({"rules": rules.collect::<Vec<_>>()}))
        }
        ModelStepKind::Approve => ("approve", json!({})),
        _ => return None,
    })
}

/// Returns the type and configuration of a step that transforms messages.
fn transform_config(step_kind: &ModelStepKind) -> Option<(&'static str, Value)> {
    Some(match step_kind {
        ModelStepKind::Set(fields) => {
            let literal = |text: String| serde_json::from_str::<Value>(&text).expect("JSON");
            let fields = fields.iter();
            let fields =
                fields.map(|(path, value)| ((*path).to_owned(), literal(value.to_string())));
            ("mapping", json!({"fields": fields.collect::<Map<_, _>>()}))
        }
        ModelStepKind::Copy(from, to) => (
            "mapping",
            json!({"fields": {*to: format!("source.{from}")}}),
        ),
        ModelStepKind::Program(from, to, dropped) => {
            let dropped = dropped.map_or_else(String::new, |value| {
                format!("if .k == \"{value}\" {{ abort }}\n")
            });
            (
                "mapping",
                json!({"vrl": format!("{dropped}.{to} = .{from}")}),
            )
        }
        ModelStepKind::Rename(fields) => {
            let fields = fields.iter();
            let fields = fields.map(|(from, to)| ((*from).to_owned(), Value::from(*to)));
            ("rename", json!({"fields": fields.collect::<Map<_, _>>()}))
        }
        ModelStepKind::DropFields(fields) => ("drop_fields", json!({"fields": fields})),
        ModelStepKind::OnlyFields(fields) => ("drop_fields", json!({"only": fields})),
        ModelStepKind::ToNumber(on_failure) => {
            let on_failure = match on_failure {
                ErrorPolicy::Fail => "fail",
                ErrorPolicy::Continue => "keep",
                ErrorPolicy::Drop => "null",
            };
            let config = json!({"fields": ["n"], "to": "number", "on_failure": on_failure});
            ("convert", config)
        }
        ModelStepKind::ToText(field) => ("convert", json!({"fields": [field], "to": "text"})),
        ModelStepKind::Foreach { keep_rest } => {
            ("foreach", json!({"field": "items", "keep_rest": keep_rest}))
        }
        _ => return None,
    })
}

impl ModelPredicate {
    fn config(&self) -> Value {
        match self {
            Self::Equals(text) => json!({"field": "k", "operator": "=", "value": text}),
            Self::GreaterThan(number) => json!({"field": "n", "operator": ">", "value": number}),
            Self::Exists(field) => json!({"field": field, "operator": "exists"}),
        }
    }

    fn program(&self) -> String {
        match self {
            Self::Equals(text) => format!(".k == \"{text}\""),
            Self::GreaterThan(number) => format!("to_float!(.n) > {number}.0"),
            Self::Exists(field) => format!("exists(.{field})"),
        }
    }
}
