//! The `set`, `advanced` and `mapping` transformations, which assign values to fields.

use serde_json::{Map, Value, json};

use super::{
    codegen::{VrlSnippet, ambiguous, name, quoted, read_path, regex_literal, target},
    expression::LegacyExpression,
    fragment::GraphFragment,
    remarks::ImportRemarks,
    settings::LegacyConfig,
};

/// Prefix of the keys that name a field to assign.
const COLUMN_PREFIX: &str = "column.";

const TEMPLATE_REMARK: &str =
    "`{{…}}` placeholders are now expanded; Go Hermod writes them to the field literally";

/// Assigns fields. `advanced` replaces the payload with these fields; `set` leaves the other fields
/// unchanged.
pub(super) fn set(
    settings: LegacyConfig<'_>,
    keeps_others: bool,
    pointer: &str,
    remarks: &mut ImportRemarks,
) -> Result<GraphFragment, String> {
    let columns = settings
        .0
        .iter()
        .filter_map(|(key, value)| Some((key.strip_prefix(COLUMN_PREFIX)?, value)));
    let columns: Vec<_> = columns
        .map(|(path, value)| {
            (
                path.strip_prefix("$.").unwrap_or(path),
                LegacyExpression::parse(value),
            )
        })
        .collect();
    if columns.iter().any(|(_, value)| value.is_template()) {
        remarks.differs(pointer, TEMPLATE_REMARK);
    }
    if columns.is_empty() {
        return if keeps_others {
            Ok(GraphFragment::noop())
        } else {
            Err(
                "no fields are listed, so every message would be empty. List the fields to keep"
                    .to_owned(),
            )
        };
    }
    if keeps_others && let Some(fields) = simple_mapping(&columns) {
        return Ok(GraphFragment::single("mapping", json!({"fields": fields})));
    }
    // Read all values before writing any.
    let (mut reads, mut writes) = (Vec::new(), Vec::new());
    for (ordinal, (path, value)) in columns.iter().enumerate() {
        let ordinal = ordinal + 1;
        reads.push(format!("value{ordinal} = {}", value.to_vrl()?.as_value()));
        let destination = target(path).ok_or_else(|| ambiguous(path))?;
        writes.push(if keeps_others {
            format!("{destination} = value{ordinal}")
        } else {
            let segments: Vec<_> = path.split('.').map(quoted).collect();
            let segments = segments.join(", ");
            format!(
                "if value{ordinal} != null {{ made = set!(made, [{segments}], value{ordinal}) }}"
            )
        });
    }
    if !keeps_others {
        writes.insert(0, "made = {}".to_owned());
        writes.push(". = made".to_owned());
    }
    reads.extend(writes);
    Ok(GraphFragment::program(reads.join("\n")))
}

/// Returns the `fields` of a mapping step, if the assignments need no VRL program.
fn simple_mapping(columns: &[(&str, LegacyExpression)]) -> Option<Map<String, Value>> {
    let fields = columns.iter().map(|(path, value)| {
        let value = match value {
            LegacyExpression::Value(Value::String(text))
                if text.contains('(') || text.starts_with("source.") =>
            {
                None
            }
            LegacyExpression::Value(value) => Some(value.clone()),
            LegacyExpression::Field(from) => {
                let is_payload_field =
                    read_path(from).is_some_and(|code| code.text.starts_with('.'));
                is_payload_field.then(|| format!("source.{from}").into())
            }
            _ => None,
        };
        target(path)?;
        Some(((*path).to_owned(), value?))
    });
    fields.collect()
}

/// Assigns the result of a VRL expression to `path`.
pub(super) fn write(path: &str, value: &str) -> Result<GraphFragment, String> {
    let destination = target(path).ok_or_else(|| ambiguous(path))?;
    Ok(GraphFragment::program(format!("{destination} = {value}")))
}

/// Copies a field, if present.
pub(super) fn copy(from: &str, to: &str) -> Result<GraphFragment, String> {
    let source = read_path(from).ok_or_else(|| ambiguous(from))?;
    let destination = target(to).ok_or_else(|| ambiguous(to))?;
    Ok(GraphFragment::program(format!(
        "value = {}\nif value != null {{ {destination} = value }}",
        source.text
    )))
}

/// Records in the `status` field that a step succeeded.
pub(super) fn mark_succeeded(status: &str) -> GraphFragment {
    GraphFragment::single("mapping", json!({"fields": {status: "success"}}))
}

/// Records in the `status` field that a step failed, along with the error.
pub(super) fn mark_failed(status: &str) -> GraphFragment {
    let error_field = format!("{status}_error");
    GraphFragment::program(format!(
        ".{} = \"error\"\n.{} = %metadata.error",
        name(status),
        name(&error_field)
    ))
}

/// Replaces a value using a lookup table.
pub(super) fn translate(settings: LegacyConfig<'_>) -> Result<GraphFragment, String> {
    let path = settings.path("field");
    let Some(Value::Object(table)) = settings.json("mapping").filter(|_| !path.is_empty()) else {
        return Ok(GraphFragment::noop());
    };
    let to = settings.text_or("targetField", &path);
    let to = target(&to).ok_or_else(|| ambiguous(&to))?;
    let from = read_path(&path).ok_or_else(|| ambiguous(&path))?;
    let kind = settings.text("mappingType");
    let mut lines = match kind.as_str() {
        "range" => vec![
            format!("value = {}", from.text),
            "number, no = to_float(value)".to_owned(),
            "found = null".to_owned(),
        ],
        "regex" => vec![
            format!("value = {}", from.as_text_lossy()),
            "found = null".to_owned(),
        ],
        _ => {
            let table = VrlSnippet::literal(&Value::Object(table.clone())).text;
            vec![format!("found = get!({table}, [{}])", from.as_text_lossy())]
        }
    };
    for (key, value) in table
        .iter()
        .filter(|_| matches!(kind.as_str(), "range" | "regex"))
    {
        let matches = if kind == "regex" {
            format!("match(value, {})", regex_literal(key))
        } else {
            range_condition(key).ok_or_else(|| {
                format!("`{key}` is not a valid range; expected a range such as `0-10` or `100+`")
            })?
        };
        lines.push(format!(
            "if found == null && {matches} {{ found = {} }}",
            VrlSnippet::literal(value).text
        ));
    }
    lines.push(format!("if found != null {{ {to} = found }}"));
    Ok(GraphFragment::program(lines.join("\n")))
}

/// Returns the VRL condition for a range such as `0-10` or `100+`.
fn range_condition(range: &str) -> Option<String> {
    let number = |text: &str| {
        text.trim()
            .parse::<f64>()
            .ok()
            .map(|number| format!("{number:?}"))
    };
    let bounds = if let Some(min) = range.strip_suffix('+') {
        format!("number >= {}", number(min)?)
    } else {
        let (min, max) = range.split_once('-')?;
        format!("number >= {} && number <= {}", number(min)?, number(max)?)
    };
    Some(format!("no == null && value != null && {bounds}"))
}
