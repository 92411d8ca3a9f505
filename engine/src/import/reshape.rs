//! Converts transformations that reshape a message to VRL programs.

use super::{
    codegen::{ambiguous, field, quoted, read_path, target},
    fragment::GraphFragment,
    remarks::ImportRemarks,
    settings::LegacyConfig,
};

/// Default field in which Go Hermod stores a generated array.
const DEFAULT_ARRAY_FIELD: &str = "_fanout";

const ARRAY_OUTPUT_REMARK: &str = "the step writes an array into the message, as in Go Hermod. To get one message per element, \
 add a `foreach` step after it";

fn target_path(path: &str) -> Result<String, String> {
    target(path).ok_or_else(|| ambiguous(path))
}

fn source_path(path: &str) -> Result<String, String> {
    field(path).ok_or_else(|| ambiguous(path))
}

/// `char_map`: changes the case of a field or trims it.
pub(super) fn char_map(settings: LegacyConfig<'_>) -> Result<GraphFragment, String> {
    let path = settings.path("field");
    if path.is_empty() {
        return Ok(GraphFragment::noop());
    }
    let source = read_path(&path).ok_or_else(|| ambiguous(&path))?;
    let mut operations = settings.texts("operations");
    if operations.is_empty() {
        operations = settings.texts("operation");
    }
    let mut text = "to_string!(value)".to_owned();
    for operation in operations {
        text = match operation.to_ascii_lowercase().as_str() {
            "uppercase" => format!("upcase({text})"),
            "lowercase" => format!("downcase({text})"),
            "trim" => format!("strip_whitespace({text})"),
            "trim_left" => format!(r#"replace({text}, r'^[ \t\n\r]+', "")"#),
            "trim_right" => format!(r#"replace({text}, r'[ \t\n\r]+$', "")"#),
            _ => return Err(format!("unknown `char_map` operation `{operation}`")),
        };
    }
    let to = target_path(&settings.text_or("targetField", &path))?;
    Ok(GraphFragment::program(format!(
        "value = {}\nif value != null {{ {to} = {text} }}",
        source.text
    )))
}

/// `foreach` and `fanout`: copy the elements of an array, or a field of each, into another array.
pub(super) fn fanout(
    settings: LegacyConfig<'_>,
    pointer: &str,
    remarks: &mut ImportRemarks,
) -> Result<GraphFragment, String> {
    let path = settings.path("arrayPath");
    if path.is_empty() {
        return Err("`arrayPath` is missing. Set it to the path of the array".to_owned());
    }
    remarks.differs(pointer, ARRAY_OUTPUT_REMARK);
    let mut lines = vec![
        format!("list = {}", source_path(&path)?),
        "if list == null { list = [] }".to_owned(),
        "made = []".to_owned(),
    ];
    if settings.flag("dropEmpty") || settings.flag("drop_empty") {
        lines.push("if length(array!(list)) == 0 { abort }".to_owned());
    }
    let mut body = vec!["element = item".to_owned()];
    let item_path = settings.path("itemPath");
    if !item_path.is_empty() {
        body.push(format!(
            "if is_object(element) {{ element = element{} }}",
            source_path(&item_path)?
        ));
    }
    let index_field = settings.text("indexField");
    if !index_field.is_empty() {
        body.push(format!(
            "if is_object(element) {{ element = set!(element, [{}], nth) }}",
            quoted(&index_field)
        ));
    }
    body.push("made = push(made, element)".to_owned());
    let limit = settings.number("limit").filter(|limit| *limit >= 1.0);
    let body = match limit {
        Some(limit) => format!("if nth < {} {{ {} }}", limit as u64, body.join("; ")),
        None => body.join("; "),
    };
    lines.push(format!(
        "for_each(array!(list)) -> |nth, item| {{ {body} }}"
    ));
    lines.push(format!(
        "{} = made",
        target_path(&settings.text_or("resultField", DEFAULT_ARRAY_FIELD))?
    ));
    Ok(GraphFragment::program(lines.join("\n")))
}

/// `pivot`: creates a field whose name comes from one field and whose value comes from another.
pub(super) fn pivot(settings: LegacyConfig<'_>) -> Result<GraphFragment, String> {
    if settings.texts("indexKeys").is_empty() {
        return Ok(GraphFragment::noop());
    }
    let name = source_path(&settings.text_or("attributeField", "attribute"))?;
    let value = source_path(&settings.text_or("valueField", "value"))?;
    let to = settings.text("targetField");
    let mut lines = vec![
        format!("name = to_string({name}) ?? \"\""),
        format!("value = {value}"),
    ];
    if to.is_empty() {
        lines.push(". = set!(., [name], value)".to_owned());
        return Ok(GraphFragment::program(lines.join("\n")));
    }
    let to = target_path(&to)?;
    lines.push(format!("if !is_object({to}) {{ {to} = {{}} }}"));
    lines.push(format!("known = get!({to}, [name])"));
    let otherwise = if settings.text("strategy") == "concat" {
        format!(
            " else {{ {to} = set!({to}, [name], (to_string(known) ?? \"\") + (to_string(value) ?? \"\")) }}"
        )
    } else {
        String::new()
    };
    lines.push(format!(
        "if known == null {{ {to} = set!({to}, [name], value) }}{otherwise}"
    ));
    Ok(GraphFragment::program(lines.join("\n")))
}

/// `unpivot`: turns selected fields into an array of records, each with one field's name and value
/// plus all remaining fields.
pub(super) fn unpivot(
    settings: LegacyConfig<'_>,
    pointer: &str,
    remarks: &mut ImportRemarks,
) -> Result<GraphFragment, String> {
    let columns = settings.texts("pivotColumns");
    if columns.is_empty() {
        return Ok(GraphFragment::noop());
    }
    remarks.differs(pointer, ARRAY_OUTPUT_REMARK);
    let name = quoted(&settings.text_or("attributeField", "attribute"));
    let value = quoted(&settings.text_or("valueField", "value"));
    let mut lines = vec!["others = .".to_owned(), "made = []".to_owned()];
    for column in &columns {
        lines.push(format!("del(others{})", source_path(column)?));
    }
    for column in &columns {
        let (field, column) = (source_path(column)?, quoted(column));
        lines.push(format!(
            "if {field} != null {{ made = push(made, merge(others, {{{name}: {column}, {value}: {field}}})) }}"
        ));
    }
    lines.push(format!(
        "{} = made",
        target_path(&settings.text_or("resultField", DEFAULT_ARRAY_FIELD))?
    ));
    Ok(GraphFragment::program(lines.join("\n")))
}

/// `multicast`: stores copies of the message, or of selected fields, in an array in the message.
pub(super) fn multicast(
    settings: LegacyConfig<'_>,
    pointer: &str,
    remarks: &mut ImportRemarks,
) -> Result<GraphFragment, String> {
    remarks.differs(pointer, ARRAY_OUTPUT_REMARK);
    let branches = settings
        .list("branches")
        .filter(|branches| !branches.is_empty());
    let branches = branches.unwrap_or_else(|| vec![serde_json::json!({})]);
    let mut lines = vec!["whole = .".to_owned(), "made = []".to_owned()];
    for branch in &branches {
        let empty = serde_json::Map::new();
        let branch = LegacyConfig(branch.as_object().unwrap_or(&empty));
        let selected = branch.texts("select");
        if selected.is_empty() {
            lines.push("copy = whole".to_owned());
        } else {
            lines.push("copy = {}".to_owned());
            for name in selected {
                let name = quoted(&name);
                lines.push(format!(
                    "if exists(whole.{name}) {{ copy = set!(copy, [{name}], whole.{name}) }}"
                ));
            }
        }
        let prefix = branch.text("prefix");
        if !prefix.is_empty() {
            lines.push(format!(
                "copy = map_keys(copy) -> |name| {{ {} + name }}",
                quoted(&prefix)
            ));
        }
        lines.push("made = push(made, copy)".to_owned());
    }
    lines.push(format!(
        "{} = made",
        target_path(&settings.text_or("targetField", DEFAULT_ARRAY_FIELD))?
    ));
    Ok(GraphFragment::program(lines.join("\n")))
}

/// `dq_scorer`: scores the completeness of a message.
pub(super) fn quality_score(settings: LegacyConfig<'_>) -> Result<GraphFragment, String> {
    let required = settings.texts("required_fields");
    let mut lines = vec!["missing = 0.0".to_owned()];
    for path in &required {
        let source = read_path(path).ok_or_else(|| ambiguous(path))?;
        lines.push(format!(
            "if {} == null {{ missing = missing + 1.0 }}",
            source.text
        ));
    }
    lines.push(format!(
        "score = 100.0 - missing * 50.0 / {}.0",
        required.len().max(1)
    ));
    lines.push("if %metadata.anomaly == \"true\" { score = score - 20.0 }".to_owned());
    lines.push("%metadata.dq_score = to_string(score)".to_owned());
    lines.push(
        "._dq_score = if score == to_float(to_int(score)) { to_int(score) } else { score }"
            .to_owned(),
    );
    if let Some(min_score) = settings
        .number("min_score")
        .filter(|min_score| *min_score > 0.0)
    {
        lines.push(format!(
            "if score < {min_score:?} {{ abort \"quality below {min_score}\" }}"
        ));
    }
    Ok(GraphFragment::program(lines.join("\n")))
}

/// `audit`: records which workflow and step processed the message.
pub(super) fn audit(
    settings: LegacyConfig<'_>,
    workflow: &str,
    node: &str,
    pointer: &str,
    remarks: &mut ImportRemarks,
) -> GraphFragment {
    let prefix = settings.text_or("prefix", "audit_");
    remarks.left_out(pointer, format!("`{prefix}machine_name` is not written, because programs have no access to the host name"));
    let now = "format_timestamp!(now(), \"%Y-%m-%dT%H:%M:%SZ\")";
    let fields = [
        ("workflow_id", quoted(workflow)),
        ("node_id", quoted(node)),
        ("timestamp", now.to_owned()),
        ("message_id", "%id".to_owned()),
    ];
    let lines =
        fields.map(|(name, value)| format!(".{} = {value}", quoted(&format!("{prefix}{name}"))));
    GraphFragment::program(lines.join("\n"))
}
