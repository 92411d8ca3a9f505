//! Finds the errors in a connector's options that other errors hide. A connector checks its values
//! only once they match its schema.

use hermod_sdk::{ConfigProblems, internal::OptionSchema, nearest};
use serde_json::{Map, Value};

use crate::plan::escape;

/// Adds to `problems` what `configure` reports once the options that they name are out of the way.
pub(super) fn reveal<T>(
    problems: &mut ConfigProblems,
    config: &Value,
    schema: &Value,
    configure: impl Fn(&Value) -> Result<T, ConfigProblems>,
) {
    let Some(repaired) = repair(problems, config, schema) else {
        return;
    };
    let Err(remaining) = configure(&repaired.clone().into()) else {
        return;
    };

    // A problem with any other option may stem from the repair.
    for problem in &remaining {
        let is_unchanged = repaired
            .iter()
            .any(|(key, value)| config.get(key) == Some(value) && is_about(&problem.pointer, key));
        if is_unchanged {
            problems.add(problem.pointer.as_str(), problem.message.as_str());
        }
    }
}

/// Corrects misspelled keys, and removes the other options that have problems. Returns `None` if the
/// meaning of the remaining options may depend on one of those.
fn repair(problems: &ConfigProblems, config: &Value, schema: &Value) -> Option<Map<String, Value>> {
    let options = OptionSchema::from(schema).property_schemas()?;
    let mut repaired = Map::new();

    for (key, value) in config.as_object()? {
        let has_problem = problems
            .iter()
            .any(|problem| is_about(&problem.pointer, key));
        if !has_problem {
            repaired.insert(key.clone(), value.clone());
        } else if let Some(option) = options.get(key) {
            let is_quantity = matches!(
                OptionSchema::from(option)
                    .stated_type()
                    .and_then(Value::as_str),
                Some("integer" | "number")
            );
            if !is_quantity {
                return None;
            }
        } else if let Some(intended) = nearest(key, options.keys().map(String::as_str))
            && config.get(intended).is_none()
        {
            repaired.insert(intended.to_owned(), value.clone());
        }
    }
    Some(repaired)
}

/// Returns whether a pointer leads to an option or into it.
fn is_about(pointer: &str, key: &str) -> bool {
    pointer.split('/').nth(1) == Some(escape(key).as_str())
}
