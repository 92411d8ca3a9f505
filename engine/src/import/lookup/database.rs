//! The `db_lookup` transformation, which queries a database.

use serde_json::{Value, json};

use super::{ParameterizedTemplate, base_config};
use crate::import::{
    codegen::target, connector, context::ImportContext, fragment::GraphFragment,
    settings::LegacyConfig,
};

/// Creates a `lookup` step and the database source that it queries.
pub(in crate::import) fn database(
    settings: LegacyConfig<'_>,
    pointer: &str,
    context: &mut ImportContext<'_>,
) -> Result<GraphFragment, String> {
    let (source_id, to) = (settings.text("sourceId"), settings.path("targetField"));
    if source_id.is_empty() || to.is_empty() {
        return Err(
            "`sourceId` or `targetField` is missing, so the step adds nothing in Go Hermod; a \
         `lookup` step needs `source`, `keys` and `to`"
                .to_owned(),
        );
    }
    let mut config = base_config(settings, pointer, context);
    configure_query(settings, &mut config)?;
    let columns = settings.texts("valueColumn");
    match columns.as_slice() {
        [] => {}
        [column] if column == "*" => {}
        [column] => config["value"] = column.as_str().into(),
        many => config["take"] = many.into(),
    }
    let name = settings.text_or("table", "lookup");
    let id = connector::id(&format!("{source_id}-{name}"));
    let source = if let Some(source) = context.lookups.originals.get(&connector::id(&source_id)) {
        connector::lookup_config(source, &name)?
    } else {
        let message = format!(
            "the file does not contain lookup database `{source_id}`. Add its address to `{id}` \
             under `sources`: `connection_string: \"${{env:NAME}}\"`"
        );
        context.remarks.left_out(pointer, message);
        json!({"table": name})
    };
    context
        .lookups
        .add(json!({"id": id, "type": "sql_query", "config": source}));
    config["source"] = id.into();
    let lookup = GraphFragment::single("lookup", config);
    let into = settings.text("flattenInto");
    if into.is_empty() {
        return Ok(lookup);
    }
    let ambiguous = || "`targetField` or `flattenInto` may match more than one field".to_owned();
    let from = target(&to).ok_or_else(ambiguous)?;
    let into = match into.trim_end_matches('.') {
        "" => ".".to_owned(),
        path => target(path).ok_or_else(ambiguous)?,
    };
    let text = format!(
        "if is_object({from}) {{ {into} = merge(object({into}) ?? {{}}, object!({from})) }}"
    );
    Ok(lookup.then(GraphFragment::program(text)))
}

/// Configures the lookup to use either a key column or a SQL statement.
fn configure_query(settings: LegacyConfig<'_>, config: &mut Value) -> Result<(), String> {
    let (mode, template, condition) = (
        settings.text("mode"),
        settings.text("queryTemplate"),
        settings.text("whereClause"),
    );
    let statement = if mode == "query" || (mode != "table" && !template.is_empty()) {
        template
    } else if condition.is_empty() {
        config["keys"] = json!([settings.path("keyField")]);
        config["by"] = json!([settings.text("keyColumn")]);
        return Ok(());
    } else {
        select(&settings.text("table"), &condition)?
    };
    let parameterized = ParameterizedTemplate::parse(&statement, |number| format!("${number}"))?;
    if parameterized.keys.is_empty() {
        return Err(
            "the query is the same for every message, but a `lookup` step needs a key from each \
         message. Set constant values with a `mapping` step"
                .to_owned(),
        );
    }
    config["query"] = parameterized.text.trim().trim_end_matches(';').into();
    config["keys"] = parameterized.keys.into();
    Ok(())
}

/// Builds a `SELECT` from conditions of the form `COLUMN = VALUE AND …`, the only form that Go
/// Hermod accepts.
fn select(table: &str, condition: &str) -> Result<String, String> {
    let is_name = |name: &str| {
        !name.is_empty()
            && name
                .chars()
                .all(|c| c.is_alphanumeric() || matches!(c, '_' | '.'))
    };
    let lower = condition.to_ascii_lowercase();
    let (mut parts, mut start) = (Vec::new(), 0);
    for (offset, separator) in lower.match_indices(" and ") {
        parts.push(&condition[start..offset]);
        start = offset + separator.len();
    }
    parts.push(&condition[start..]);
    let parts = parts.into_iter().map(|part| {
        let (column, value) = part
            .split_once('=')
            .map(|(column, value)| (column.trim(), value.trim()))?;
        is_name(column).then(|| format!("{column} = {}", sql_literal(value)))
    });
    let parts: Option<Vec<_>> = parts.collect();
    let parts = parts.filter(|_| is_name(table));
    let parts = parts.ok_or(
        "`table` and `whereClause` must contain only plain names and values. Put the statement in \
     `query`, using `$1` for the first of `keys`",
    )?;
    Ok(format!(
        "SELECT * FROM {table} WHERE {}",
        parts.join(" AND ")
    ))
}

/// Formats a value as a SQL literal. Anything other than a number or SQL keyword is a string,
/// whether or not it was quoted.
fn sql_literal(value: &str) -> String {
    let unquoted = ['\'', '"']
        .iter()
        .find_map(|quote| value.strip_prefix(*quote)?.strip_suffix(*quote));
    let is_keyword = |value: &str| {
        ["null", "true", "false"]
            .iter()
            .any(|word| word.eq_ignore_ascii_case(value))
    };
    match unquoted {
        Some(placeholder) if placeholder.starts_with("{{") => placeholder.to_owned(),
        None if value.starts_with("{{") || value.parse::<f64>().is_ok() || is_keyword(value) => {
            value.to_owned()
        }
        _ => format!("'{}'", unquoted.unwrap_or(value).replace('\'', "''")),
    }
}
