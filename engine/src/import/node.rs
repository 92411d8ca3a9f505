//! Converts one Go Hermod step into a graph fragment.

use serde_json::{Map, Value, json};

use super::{
    codegen::{ambiguous, field, quoted, read_path},
    condition::LegacyConditions,
    connector,
    context::ImportContext,
    fragment::{ERROR, FragmentOutput, FragmentStep, GraphFragment, NOOP},
    settings::LegacyConfig,
    step::{self, finish, step},
    unsupported::{self, STATE_TTL_MAX},
};

/// Branch for messages that match no case.
const DEFAULT: &str = "default";

/// Definition of a Go Hermod step.
pub(super) struct LegacyStep<'a> {
    pub(super) kind: &'a str,
    pub(super) ref_id: &'a str,
    pub(super) config: &'a Map<String, Value>,
    /// Whether the step has outgoing edges.
    pub(super) has_successors: bool,
}

/// Converts a step into a fragment.
pub(super) fn node(legacy: &LegacyStep<'_>, context: &mut ImportContext<'_>) -> GraphFragment {
    let settings = LegacyConfig(legacy.config);
    let converted = match legacy.kind {
        "source" => {
            return GraphFragment::from_step(FragmentStep::with_ref(
                "source",
                connector::id(legacy.ref_id),
            ));
        }
        "sink" => sink(legacy),
        "transformation" => return transformation(legacy.config, context),
        "validator" => step::validator(settings),
        "condition" => condition(settings, context),
        "switch" | "router" => route(legacy.kind, settings, context),
        "stateful" => count(settings, context),
        "foreach" => foreach(settings, context),
        "wait" => Ok(settings
            .duration("duration")
            .map_or_else(GraphFragment::noop, |wait| {
                GraphFragment::single("wait", json!({"for": wait}))
            })),
        "deduplicate" => deduplicate(settings, context),
        "collect" => collect_elements(settings, context),
        "join" => merge(settings, context),
        "approval" => Ok(approve(settings, context)),
        "log" => log(settings),
        "merge" => Ok(GraphFragment::noop()),
        "circuit_breaker" => {
            let message = "a `circuit_breaker` step is not needed: an outage pauses the sink and messages \
             wait in the buffer. Go Hermod never opened this breaker";
            context.remarks.differs(&context.pointer, message);
            Ok(GraphFragment::branching(
                FragmentStep::new(NOOP, Value::Null),
                &[("success", "")],
            ))
        }
        other => native_step(other, legacy.config),
    };
    finish(converted, legacy.config, context)
}

/// Passes through a native step type that Go Hermod does not have.
fn native_step(kind: &str, config: &Map<String, Value>) -> Result<GraphFragment, String> {
    let known = crate::graph::node_types();
    let is_native =
        kind == "filter" || kind == "mapping" || known.iter().any(|known| known.kind == kind);
    if is_native {
        Ok(GraphFragment::single(kind, Value::Object(config.clone())))
    } else {
        Err(unsupported::node(kind))
    }
}

/// Converts a sink step. If it has outgoing edges, they receive every message that the sink
/// receives.
fn sink(legacy: &LegacyStep<'_>) -> Result<GraphFragment, String> {
    let sink = FragmentStep::with_ref("sink", connector::id(legacy.ref_id));
    if !legacy.has_successors {
        return Ok(GraphFragment {
            outputs: Vec::new(),
            ..GraphFragment::from_step(sink)
        });
    }
    if LegacyConfig(legacy.config).flag("sequential") {
        return Err("a step cannot run after a sink has written a message; have the next step read what the \
         sink wrote, or send messages to both in parallel".to_owned());
    }
    let mut fragment = GraphFragment::noop();
    fragment.nodes.push(sink);
    fragment.edges.push((0, String::new(), 1));
    Ok(fragment)
}

fn transformation(config: &Map<String, Value>, context: &mut ImportContext<'_>) -> GraphFragment {
    let settings = LegacyConfig(config);
    let kind = settings.text("transType");
    if !matches!(kind.as_str(), "pipeline" | "parallel_pipeline") {
        return step(&kind, config, context);
    }
    let steps = settings.list("steps").unwrap_or_default();
    if kind == "parallel_pipeline" {
        let can_drop = |step: &Value| match step["transType"].as_str() {
            Some("filter_data") => step["asField"] != true,
            Some("sampling") => true,
            _ => false,
        };
        if steps.iter().any(can_drop) {
            let reason = "in Go Hermod a filtering step drops only its own copy of the message and the other \
             copies continue. Run the steps in sequence, or remove this one";
            return finish(Err(reason.to_owned()), config, context);
        }
        let message = "the steps now run in sequence; Go Hermod runs each on its own copy, so one step can \
         undo another's changes";
        context.remarks.differs(&context.pointer, message);
    }
    let mut chain = GraphFragment::noop();
    let base_pointer = context.pointer.clone();
    for (index, item) in steps.iter().enumerate() {
        let Some(item) = item.as_object() else {
            continue;
        };
        // A JSON pointer cannot address the elements of an array that is encoded as a string.
        let is_array = config.get("steps").is_some_and(Value::is_array);
        context.pointer = if is_array {
            format!("{base_pointer}/config/steps/{index}")
        } else {
            format!("{base_pointer}/config/steps")
        };
        chain = chain.then(step(&LegacyConfig(item).text("transType"), item, context));
    }
    context.pointer = base_pointer;
    chain.without_leading_noop()
}

fn condition(
    settings: LegacyConfig<'_>,
    context: &mut ImportContext<'_>,
) -> Result<GraphFragment, String> {
    let conditions = LegacyConditions::parse(settings.0)?;
    if conditions.is_empty() {
        context.remarks.differs(
            &context.pointer,
            "the step is omitted because it has no conditions, so every message takes the `true` branch",
        );
        return Ok(GraphFragment::branching(
            FragmentStep::new(NOOP, Value::Null),
            &[("true", "")],
        ));
    }
    let config = conditions.config(&context.pointer, context.remarks)?;
    Ok(GraphFragment::branching(
        FragmentStep::new("condition", Value::Object(config)),
        &[("true", "true"), ("false", "false")],
    ))
}

/// Converts `switch` and `router`: a message takes the branch of the first matching case.
fn route(
    kind: &str,
    settings: LegacyConfig<'_>,
    context: &mut ImportContext<'_>,
) -> Result<GraphFragment, String> {
    let key = if kind == "switch" { "cases" } else { "rules" };
    let cases = settings.list(key).unwrap_or_default();
    if cases.is_empty() && (settings.0.contains_key("branches") || !settings.text(key).is_empty()) {
        return Err(format!(
            "cannot parse `{key}`; each entry needs a `label` and `conditions`"
        ));
    }
    let mut used_labels = vec![DEFAULT.to_owned(), ERROR.to_owned()];
    let (mut rules, mut outputs) = (Vec::new(), Vec::new());
    for case in cases.iter().filter_map(Value::as_object) {
        let predicate = if kind == "switch" {
            comparison(case, settings)
        } else {
            case.clone()
        };
        if !LegacyConfig(case).text("condition").is_empty() {
            return Err("a rule has a `condition` in a form that Go Hermod ignores. Use `conditions` or a VRL program".to_owned());
        }
        let conditions = LegacyConditions::parse(&predicate)?;
        if conditions.is_empty() {
            // In Go Hermod, a case without conditions never matches.
            continue;
        }
        let legacy_label = LegacyConfig(case).text("label");
        let mut new_label = if legacy_label.is_empty() {
            "case".to_owned()
        } else {
            legacy_label.clone()
        };
        while used_labels.contains(&new_label) {
            new_label.push_str("-2");
        }
        let mut rule = conditions.config(&context.pointer, context.remarks)?;
        rule.shift_insert(0, "label".to_owned(), new_label.as_str().into());
        rules.push(Value::Object(rule));
        used_labels.push(new_label.clone());
        outputs.push(FragmentOutput {
            legacy_label: Some(legacy_label).filter(|legacy_label| !legacy_label.is_empty()),
            label: new_label,
            ..FragmentOutput::unlabeled(0)
        });
    }
    let (converted, label) = if rules.is_empty() {
        (FragmentStep::new(NOOP, Value::Null), "")
    } else {
        (
            FragmentStep::new("router", json!({"rules": rules})),
            DEFAULT,
        )
    };
    outputs.push(FragmentOutput {
        legacy_label: Some(DEFAULT.to_owned()),
        label: label.to_owned(),
        ..FragmentOutput::unlabeled(0)
    });
    Ok(GraphFragment {
        outputs,
        ..GraphFragment::from_step(converted)
    })
}

/// Returns the predicate of a `switch` case: its own conditions, or a comparison of the field with
/// its value.
fn comparison(case: &Map<String, Value>, settings: LegacyConfig<'_>) -> Map<String, Value> {
    let mut predicate = case.clone();
    if LegacyConfig(case)
        .list("conditions")
        .is_none_or(|conditions| conditions.is_empty())
    {
        let operator = LegacyConfig(case).text_or("operator", "=");
        predicate.shift_remove("conditions");
        predicate.insert("field".to_owned(), settings.text("field").into());
        predicate.insert("operator".to_owned(), operator.into());
    }
    predicate
}

fn count(
    settings: LegacyConfig<'_>,
    context: &mut ImportContext<'_>,
) -> Result<GraphFragment, String> {
    let (operation, path) = (settings.text("operation"), settings.path("field"));
    let to = settings.text_or("outputField", &format!("{path}_{operation}"));
    let mut config = json!({"to": to, "forget_after": STATE_TTL_MAX});
    match operation.as_str() {
        "count" => {}
        "sum" => config["field"] = path.into(),
        _ => {
            return Err(format!(
                "unknown operation `{operation}`; expected `count` or `sum`"
            ));
        }
    }
    context
        .remarks
        .differs(&context.pointer, unsupported::COUNTERS_RESET_REMARK);
    Ok(GraphFragment::single("count", config))
}

/// Converts `foreach`. Each output message has all other fields, the element in `_item`, and its
/// index in `_index`.
fn foreach(
    settings: LegacyConfig<'_>,
    context: &mut ImportContext<'_>,
) -> Result<GraphFragment, String> {
    let path = settings.path("arrayPath");
    let list = field(&path).ok_or("`arrayPath` must name exactly one field")?;
    let message = "each element now produces a message, which does not include the array itself; Go Hermod \
     delivers only one of them";
    context.remarks.differs(&context.pointer, message);
    let split = GraphFragment::single("foreach", json!({"field": path, "keep_rest": true}));
    Ok(split.then(GraphFragment::program(format!(
        "._item = del({list})\n._index = to_int!(split(%id, \"/\")[-1])"
    ))))
}

/// Converts `collect`, which reassembles the elements of a `foreach`. Other messages pass through.
fn collect_elements(
    settings: LegacyConfig<'_>,
    context: &mut ImportContext<'_>,
) -> Result<GraphFragment, String> {
    let to = settings.text_or("targetField", "_items");
    let list = field(&to).ok_or_else(|| ambiguous(&to))?;
    let message = "elements that were filtered out are missing from the array, whereas Go Hermod would never \
     emit it; the array keeps the original element order";
    context.remarks.differs(&context.pointer, message);
    let is_element = FragmentStep::new("condition", json!({"vrl": "exists(._item)"}));
    let mut fragment = GraphFragment::branching(is_element, &[("true", "true")])
        .then(GraphFragment::single(
            "collect",
            json!({"field": "_item", "to": to}),
        ))
        .then(GraphFragment::program(format!(
            "del(._index)\n._count = length(array!({list}))"
        )));
    fragment.outputs.push(FragmentOutput {
        label: "false".to_owned(),
        ..FragmentOutput::unlabeled(0)
    });
    Ok(fragment)
}

/// Converts `join`, which merges a fixed number of messages with the same key, regardless of their
/// origin.
fn merge(
    settings: LegacyConfig<'_>,
    context: &mut ImportContext<'_>,
) -> Result<GraphFragment, String> {
    let key = settings.path("key_path");
    if key.is_empty() {
        return Err(
            "`key_path` is missing, so Go Hermod drops every message. Set `by` to the key field"
                .to_owned(),
        );
    }
    let size = settings.number("expected_sources").unwrap_or(0.0) as u64;
    let size = if size == 0 { 2 } else { size };
    let message = "an incomplete group waits for at most a year and is then emitted; `within` sets the \
     timeout, and the `incomplete` branch receives the group. Go Hermod loses incomplete groups \
     on restart";
    context.remarks.differs(&context.pointer, message);
    let config = json!({"by": [key], "size": size, "within": STATE_TTL_MAX, "merge": true});
    Ok(GraphFragment {
        outputs: vec![FragmentOutput {
            legacy_label: Some("success".to_owned()),
            ..FragmentOutput::unlabeled(0)
        }],
        ..GraphFragment::single("collect", config)
    })
}

/// Converts `approval`, which holds messages for manual review.
fn approve(settings: LegacyConfig<'_>, context: &mut ImportContext<'_>) -> GraphFragment {
    let message = "messages awaiting approval are listed as dead letters: replay one to approve it, or \
     discard it. Rejected messages are not routed anywhere";
    context.remarks.differs(&context.pointer, message);
    let title = settings.json("form").and_then(|form| {
        let title = form.get("title")?.as_str()?;
        Some(title.to_owned())
    });
    let config = title.map_or(Value::Null, |title| json!({"question": title}));
    GraphFragment::branching(FragmentStep::new("approve", config), &[("approved", "")])
}

/// Converts `deduplicate`. Messages without the key pass through.
fn deduplicate(
    settings: LegacyConfig<'_>,
    context: &mut ImportContext<'_>,
) -> Result<GraphFragment, String> {
    let path = settings.path("keyPath");
    let path = if path.is_empty() {
        "id".to_owned()
    } else {
        path
    };
    let key = field(&path).ok_or_else(|| ambiguous(&path))?;
    let message = "keys are remembered for one day (`within`); Go Hermod remembers at least the last 100,000 \
     keys, until it restarts";
    context.remarks.differs(&context.pointer, message);
    let has_key = FragmentStep::new("condition", json!({"vrl": format!("{key} != null")}));
    let mut fragment = GraphFragment::branching(has_key, &[("true", "true")]);
    fragment = fragment.then(GraphFragment::single("deduplicate", json!({"by": [path]})));
    fragment.outputs.push(FragmentOutput {
        label: "false".to_owned(),
        ..FragmentOutput::unlabeled(0)
    });
    fragment.outputs.push(FragmentOutput {
        legacy_label: Some("duplicate".to_owned()),
        label: "duplicate".to_owned(),
        is_side_output: true,
        ..FragmentOutput::unlabeled(1)
    });
    Ok(fragment)
}

fn log(settings: LegacyConfig<'_>) -> Result<GraphFragment, String> {
    let level = match settings.text("level").to_ascii_lowercase().as_str() {
        "debug" | "trace" => "debug",
        "warn" | "warning" => "warn",
        "error" | "fatal" => "error",
        _ => "info",
    };
    let text = settings.text_or("message", "Log node triggered");
    let path = settings.path("path");
    let logged_value = if path.is_empty() {
        ".".to_owned()
    } else {
        read_path(&path).ok_or_else(|| ambiguous(&path))?.text
    };
    let program = format!(
        "{} + encode_json({logged_value})",
        quoted(&format!("{text} "))
    );
    Ok(GraphFragment::single(
        "log",
        json!({"level": level, "vrl": program}),
    ))
}
