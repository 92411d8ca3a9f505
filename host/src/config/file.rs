//! `hermod.toml`.

use std::{collections::BTreeMap, io, path::Path};

use toml::de::{DeTable, DeValue};

use super::{ConfigErrors, DEFAULT_FILE, key::KEYS, variable};

/// Values by key, each with its `file:line` location.
type FileValues = BTreeMap<&'static str, (String, String)>;

/// Reads the given file, or the default file if it exists.
pub(super) fn read(explicit_path: Option<&Path>, errors: &mut ConfigErrors) -> FileValues {
    let path = explicit_path.unwrap_or(Path::new(DEFAULT_FILE));
    match hermod_sdk::read_text(path) {
        Ok(text) => parse(&path.display().to_string(), &text, errors),
        Err(error) if explicit_path.is_none() && error.kind() == io::ErrorKind::NotFound => {
            FileValues::new()
        }
        Err(error) => {
            errors.push(format!("{}: cannot read the file: {error}", path.display()));
            FileValues::new()
        }
    }
}

/// Parses the file contents. Unknown keys are errors.
pub(super) fn parse(file: &str, text: &str, config_errors: &mut ConfigErrors) -> FileValues {
    let mut values = FileValues::new();
    let (table, syntax_errors) = DeTable::parse_recoverable(text);
    if !syntax_errors.is_empty()
        && let Some(message) = wrong_format_message(file, text)
    {
        config_errors.push(message);
        return values;
    }
    for error in syntax_errors {
        let line = error.span().map_or(1, |span| line_at(text, span.start));
        config_errors.push(format!("{file}:{line}: invalid TOML: {}", error.message()));
    }
    if !config_errors.details.is_empty() {
        return values;
    }
    for (name, value) in table.get_ref() {
        let location = format!("{file}:{}", line_at(text, name.span().start));
        let name = name.get_ref();
        let Some(key) = KEYS.iter().find(|key| key.name == name.as_ref()) else {
            let valid_keys: Vec<_> = KEYS.iter().map(|key| key.name).collect();
            let hint = variable::nearest(name).map_or_else(
                || format!("Valid keys are `{}`", valid_keys.join("`, `")),
                |key| format!("Did you mean `{}`?", key.name),
            );
            let message = format!("{location}: unknown key `{name}`. {hint}");
            config_errors.push_at(name, message);
            continue;
        };
        if let Some(text) = to_flag_value(value.get_ref()) {
            values.insert(key.name, (text, location));
        } else {
            let message = "must be a string, a number, a boolean or an array of strings";
            config_errors.push_at(name, format!("{location}: `{name}` {message}"));
        }
    }
    values
}

/// Explains a YAML or JSON file, in which every line would be a TOML syntax error.
fn wrong_format_message(file: &str, text: &str) -> Option<String> {
    let extension = Path::new(file).extension()?.to_str()?.to_ascii_lowercase();
    if !matches!(&*extension, "json" | "yaml" | "yml") {
        return None;
    }
    let is_workflow = ["sources", "sinks", "nodes"]
        .iter()
        .any(|key| text.contains(key));
    Some(if is_workflow {
        format!(
            "{file}: this looks like a workflow document, but `--config` takes node settings in \
             TOML. Use `hermod run {file}`"
        )
    } else {
        format!("{file}: node settings must be in TOML. Write each as `key = value`")
    })
}

/// Converts a TOML value to the form it would have as a flag.
fn to_flag_value(value: &DeValue<'_>) -> Option<String> {
    match value {
        DeValue::String(text) => Some(text.to_string()),
        DeValue::Integer(number) if number.radix() == 10 => Some(number.as_str().to_owned()),
        DeValue::Float(number) => Some(number.as_str().to_owned()),
        DeValue::Boolean(flag) => Some(flag.to_string()),
        DeValue::Array(items) => {
            let items: Option<Vec<_>> = items
                .iter()
                .map(|item| item.get_ref().as_str().map(str::to_owned))
                .collect();
            Some(items?.join(","))
        }
        DeValue::Integer(_) | DeValue::Datetime(_) | DeValue::Table(_) => None,
    }
}

fn line_at(text: &str, offset: usize) -> usize {
    1 + text
        .as_bytes()
        .iter()
        .take(offset)
        .filter(|byte| **byte == b'\n')
        .count()
}
