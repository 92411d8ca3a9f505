//! Converts one Go Hermod transformation into a graph fragment.

use serde_json::{Map, Value, json};

use super::{
    condition::LegacyConditions,
    context::ImportContext,
    fields,
    fragment::{ERROR, FragmentOutput, FragmentStep, GraphFragment},
    lookup,
    remarks::ImportRemarks,
    reshape,
    settings::LegacyConfig,
    time,
    unsupported::{self, STATE_TTL_MAX},
};
use crate::{
    graph::{self, GraphTarget},
    plan::StepDocument,
};

/// Type of a temporary step that marks a rate limit until the limit is moved to the downstream
/// sinks.
pub(super) const RATE_LIMIT: &str = "rate_limit";

/// Converts a transformation. One with no equivalent becomes a placeholder step that the user must
/// replace.
pub(super) fn step(
    kind: &str,
    config: &Map<String, Value>,
    context: &mut ImportContext<'_>,
) -> GraphFragment {
    let result = convert_transformation(kind, LegacyConfig(config), context);
    finish(result, config, context)
}

/// Applies the settings common to all step types, then validates the fragment.
pub(super) fn finish(
    result: Result<GraphFragment, String>,
    config: &Map<String, Value>,
    context: &mut ImportContext<'_>,
) -> GraphFragment {
    let result = result.map(|fragment| apply_error_policy(fragment, LegacyConfig(config), context));
    let result = result.and_then(|fragment| match first_validation_error(&fragment) {
        Some(problem) => Err(problem),
        None => Ok(fragment),
    });
    result.unwrap_or_else(|reason| {
        context.remarks.left_out(&context.pointer, &*reason);
        GraphFragment::unfinished(&reason, config)
    })
}

/// Returns the first validation error in the fragment's steps.
fn first_validation_error(fragment: &GraphFragment) -> Option<String> {
    let steps = fragment
        .nodes
        .iter()
        .filter(|node| !matches!(node.kind.as_str(), "" | RATE_LIMIT | "sink" | "source"));
    let documents = steps.map(|node| {
        Some(StepDocument {
            id: "node".to_owned(),
            kind: node.kind.clone(),
            ref_id: String::new(),
            config: node.config.clone(),
        })
    });
    let documents: Vec<_> = documents.collect();
    documents.iter().find_map(|document| {
        let problems = graph::check_steps(std::slice::from_ref(document), GraphTarget::Anywhere);
        let first = problems.iter().next()?;
        Some(first.message.clone())
    })
}

fn convert_transformation(
    kind: &str,
    settings: LegacyConfig<'_>,
    context: &mut ImportContext<'_>,
) -> Result<GraphFragment, String> {
    let (pointer, remarks) = (context.pointer.clone(), &mut *context.remarks);
    match kind {
        "set" => fields::set(settings, true, &pointer, remarks),
        "advanced" => fields::set(settings, false, &pointer, remarks),
        "mapping" => fields::translate(settings),
        "filter_data" | "validate" => filter(kind, settings, &pointer, remarks),
        "data_conversion" => convert(settings),
        "char_map" => reshape::char_map(settings),
        "mask" => Ok(mask(settings, &pointer, remarks)),
        "foreach" | "fanout" => reshape::fanout(settings, &pointer, remarks),
        "pivot" => reshape::pivot(settings),
        "unpivot" => reshape::unpivot(settings, &pointer, remarks),
        "multicast" => reshape::multicast(settings, &pointer, remarks),
        "dq_scorer" => reshape::quality_score(settings),
        "audit" => Ok(reshape::audit(
            settings,
            context.workflow,
            context.node,
            &pointer,
            remarks,
        )),
        "sampling" => Ok(sample(settings)),
        "row_count" => Ok(count_rows(settings, &pointer, remarks)),
        "aggregate" => aggregate(settings, &pointer, remarks),
        "rate_limit" => rate_limit(settings, &pointer, remarks),
        "validator" => validator(settings),
        "db_lookup" => lookup::database(settings, &pointer, context),
        "api_lookup" => lookup::service(settings, &pointer, context),
        "lua" => {
            let script = settings.text("script");
            Ok(if script.is_empty() {
                GraphFragment::noop()
            } else {
                GraphFragment::single("lua", json!({"script": script}))
            })
        }
        "" => Err("`transType` is missing, so Go Hermod passes every message through".to_owned()),
        _ => Err(unsupported::transformation(kind)),
    }
}

/// Applies the `onError` policy, and records the outcome in `statusField` if that is set.
fn apply_error_policy(
    mut fragment: GraphFragment,
    settings: LegacyConfig<'_>,
    context: &mut ImportContext<'_>,
) -> GraphFragment {
    let (policy, status) = (settings.text("onError"), settings.text("statusField"));
    let fallible = fragment.fallible_steps();
    if policy == "drop" {
        for index in &fallible {
            fragment.nodes[*index]
                .config
                .insert("on_error".to_owned(), "drop".into());
        }
    }
    if fragment
        .outputs
        .iter()
        .any(|output| output.legacy_label.is_some())
        || fragment.is_unfinished()
    {
        return fragment;
    }
    if !status.is_empty() {
        fragment = fragment.then(fields::mark_succeeded(&status));
        if policy == "continue" {
            let failure_step = fragment.nodes.len();
            fragment.nodes.extend(fields::mark_failed(&status).nodes);
            fragment.edges.extend(
                fallible
                    .iter()
                    .map(|index| (*index, ERROR.to_owned(), failure_step)),
            );
            fragment
                .outputs
                .push(FragmentOutput::unlabeled(failure_step));
        }
    } else if policy == "continue" {
        for index in &fallible {
            fragment.nodes[*index]
                .config
                .insert("on_error".to_owned(), "continue".into());
        }
    }
    let is_stateful = fragment
        .nodes
        .iter()
        .any(|node| graph::stateful_kind(&node.kind).is_some());
    if matches!(policy.as_str(), "continue" | "drop") && is_stateful {
        context.remarks.differs(&context.pointer, "a message that fails in a stateful operator always becomes a dead letter, regardless of `onError`");
    }
    fragment
}

fn filter(
    kind: &str,
    settings: LegacyConfig<'_>,
    pointer: &str,
    remarks: &mut ImportRemarks,
) -> Result<GraphFragment, String> {
    let conditions = LegacyConditions::parse(settings.0)?;
    if kind == "validate" || settings.flag("asField") {
        let to = settings.text_or("targetField", "is_valid");
        return fields::write(&to, &format!("({})", conditions.to_vrl()?));
    }
    if conditions.is_empty() {
        return Ok(GraphFragment::noop());
    }
    Ok(GraphFragment::single(
        "filter",
        Value::Object(conditions.config(pointer, remarks)?),
    ))
}

fn convert(settings: LegacyConfig<'_>) -> Result<GraphFragment, String> {
    let field = settings.path("field");
    if field.is_empty() {
        return Ok(GraphFragment::noop());
    }
    let to = settings.text("targetType").to_ascii_lowercase();
    let to = match to.as_str() {
        "int" | "integer" => "integer",
        "float" | "decimal" | "double" => "number",
        "bool" | "boolean" => "boolean",
        "string" => "text",
        "date" | "datetime" | "time" => "time",
        _ => {
            return Err(format!(
                "unknown type `{to}`; expected `integer`, `number`, `boolean`, `text`, `time` or `json`"
            ));
        }
    };
    let target = settings.text_or("targetField", &field);
    let mut config = json!({"fields": [target], "to": to});
    let format = settings.text("format");
    if to == "time" && !format.is_empty() {
        config["format"] = time::layout(&format).into();
    }
    let on_failure = settings.text("errorBehavior").to_ascii_lowercase();
    if matches!(on_failure.as_str(), "null" | "keep") {
        config["on_failure"] = on_failure.into();
    }
    let convert = GraphFragment::single("convert", config);
    if target == field {
        return Ok(convert);
    }
    Ok(fields::copy(&field, &target)?.then(convert))
}

fn mask(settings: LegacyConfig<'_>, pointer: &str, remarks: &mut ImportRemarks) -> GraphFragment {
    // Go Hermod's templates list several fields, although Go Hermod itself ignores that key.
    let mut paths = settings.texts("fields");
    let field = settings.path("field");
    if !matches!(field.as_str(), "" | "*") {
        paths = vec![field];
    }
    let mode = match settings.text("maskType").as_str() {
        "email" => "email",
        "partial" => "partial",
        "pii" => "personal",
        _ => "all",
    };
    if !paths.is_empty() {
        remarks.differs(
            pointer,
            "masked values have three asterisks instead of Go Hermod's four, and `partial` masks \
         short strings completely",
        );
        return GraphFragment::single("mask", json!({"fields": paths, "way": mode}));
    }
    remarks.differs(pointer, "every string in the message is masked; Go Hermod does not mask strings that are not inside \
     an object or array");
    let masked = match mode {
        "personal" => return GraphFragment::single("mask", json!({"names": ["*"], "way": mode})),
        "email" => {
            r#"{ parts = split(string!(value), "@"); if length(parts) == 2 { truncate(to_string!(parts[0]), 1) + "****@" + to_string!(parts[1]) } else { "****" } }"#
        }
        "partial" => {
            r#"{ text = string!(value); if strlen(text) > 4 { truncate(text, 2) + "****" + slice!(text, -2) } else { "****" } }"#
        }
        _ => r#""****""#,
    };
    GraphFragment::program(format!(
        ". = map_values(., recursive: true) -> |value| {{ if is_string(value) {{ {masked} }} else {{ value }} }}"
    ))
}

fn sample(settings: LegacyConfig<'_>) -> GraphFragment {
    if settings.text("type") != "row" {
        let percent = settings.number("percentage").unwrap_or(0.0);
        return GraphFragment::single("sample", json!({"percent": percent.clamp(0.0, 100.0)}));
    }
    let interval = settings.number("n").unwrap_or(0.0) as u64;
    if interval <= 1 {
        return GraphFragment::noop();
    }
    let counter_field = "_row_of_sample";
    let count = GraphFragment::single(
        "count",
        json!({"to": counter_field, "forget_after": STATE_TTL_MAX}),
    );
    let filter = GraphFragment::single(
        "filter",
        json!({"vrl": format!("mod(to_int!(.{counter_field}), {interval}) == 0")}),
    );
    count.then(filter).then(GraphFragment::single(
        "drop_fields",
        json!({"fields": [counter_field]}),
    ))
}

fn count_rows(
    settings: LegacyConfig<'_>,
    pointer: &str,
    remarks: &mut ImportRemarks,
) -> GraphFragment {
    if !settings.flag("asField") {
        remarks.differs(pointer, "no step is needed just to count messages: the editor and the metrics show a count for every step");
        return GraphFragment::noop();
    }
    remarks.differs(pointer, unsupported::COUNTERS_RESET_REMARK);
    let to = settings.text_or("variableName", "row_count");
    GraphFragment::single("count", json!({"to": to, "forget_after": STATE_TTL_MAX}))
}

/// Converts a running sum or count to a `count` step. Windowed aggregates are not converted,
/// because Hermod emits them as separate messages.
fn aggregate(
    settings: LegacyConfig<'_>,
    pointer: &str,
    remarks: &mut ImportRemarks,
) -> Result<GraphFragment, String> {
    let (field, function) = (settings.path("field"), settings.text("type"));
    let window = settings.duration("window");
    let is_running =
        matches!(settings.text("windowType").as_str(), "" | "session") || window.is_none();
    let to = settings.text_or("targetField", &format!("{field}_{function}"));
    let by: Vec<_> = Some(settings.path("groupBy"))
        .into_iter()
        .filter(|path| !path.is_empty())
        .collect();
    if !is_running || !matches!(function.as_str(), "sum" | "count") {
        return Err(unsupported::windowed_aggregate(
            settings, &function, &to, &by,
        ));
    }
    remarks.differs(pointer, unsupported::COUNTERS_RESET_REMARK);
    let mut config =
        json!({"to": to, "forget_after": window.unwrap_or_else(|| STATE_TTL_MAX.to_owned())});
    if function == "sum" {
        config["field"] = field.into();
    }
    if !by.is_empty() {
        config["by"] = by.into();
    }
    Ok(GraphFragment::single("count", config))
}

fn rate_limit(
    settings: LegacyConfig<'_>,
    pointer: &str,
    remarks: &mut ImportRemarks,
) -> Result<GraphFragment, String> {
    if settings.text("strategy") == "drop" || !settings.text("keyField").is_empty() {
        return Err(
            "rate limits cannot drop messages or apply per key. Set `rate_limit` next to a sink's \
         `config`, and excess messages wait in the buffer"
                .to_owned(),
        );
    }
    let rate = settings
        .number("mps")
        .filter(|rate| *rate > 0.0)
        .unwrap_or(100.0);
    if rate < 1.0 {
        return Err("rates below one message per second are not supported; the minimum is `rate_limit: 1`, \
         set next to a sink's `config`".to_owned());
    }
    remarks.differs(
        pointer,
        "the limit was moved to `rate_limit` next to the `config` of each downstream sink; excess \
     messages wait in the buffer",
    );
    let mut limit_step = FragmentStep::new(RATE_LIMIT, Value::Null);
    limit_step
        .config
        .insert("rate".to_owned(), (rate as u64).into());
    Ok(GraphFragment::from_step(limit_step))
}

/// `validator`: converts a map of field names and types to a JSON Schema.
pub(super) fn validator(settings: LegacyConfig<'_>) -> Result<GraphFragment, String> {
    let schema = match settings.json("schema") {
        Some(Value::Object(schema)) if !schema.is_empty() => schema,
        None | Some(Value::Object(_)) if settings.text("schema").is_empty() => {
            return Ok(GraphFragment::noop());
        }
        _ => return Err("`schema` must be an object that maps fields to types".to_owned()),
    };
    let mut root = json!({"type": "object"});
    for (path, kind) in &schema {
        let kind = kind.as_str().unwrap_or_default().to_ascii_lowercase();
        let field_schema = match kind.as_str() {
            "" => json!({"not": {"type": "null"}}),
            "string" => json!({"type": "string"}),
            "float" | "float64" | "number" | "int" | "integer" | "int64" => {
                json!({"type": "number"})
            }
            "bool" | "boolean" => json!({"type": "boolean"}),
            "map" | "object" => json!({"type": "object"}),
            "[]" | "array" | "slice" => json!({"type": "array"}),
            _ => {
                return Err(format!(
                    "unknown type `{kind}`. Use a `validate` step with a JSON Schema"
                ));
            }
        };
        let mut target = &mut root;
        for name in LegacyConfig::segments(path) {
            let required = target["required"].as_array().cloned().unwrap_or_default();
            if !required.iter().any(|existing| existing == name) {
                target["required"] = required.into_iter().chain([name.into()]).collect();
            }
            target["type"] = "object".into();
            target = &mut target["properties"][name];
        }
        *target = field_schema;
    }
    Ok(GraphFragment::single("validate", json!({"schema": root})))
}
