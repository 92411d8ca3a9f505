//! The connections of the short form, which can be keyed by ID and have their options next to `type`.

use serde_json::{Map, Value};

use super::PointerMap;
use crate::plan::escape;

/// Keys of a connection that go next to `config`.
const SETTINGS: [&str; 5] = ["id", "type", "name", "description", "allow_editors"];

/// Rewrites a bundle's connections as a list of `{id, type, config}`. Malformed ones are left for
/// validation to report.
pub(super) fn expand(bundle: &mut Value, origins: &mut PointerMap) {
    let Some(section) = bundle.get_mut("connections") else {
        return;
    };

    if let Value::Object(by_id) = section {
        let mut list = Vec::new();
        for (id, mut connection) in std::mem::take(by_id) {
            origins.insert(
                format!("/connections/{}", list.len()),
                &format!("/connections/{}", escape(&id)),
            );
            if connection.is_object() {
                connection["id"] = id.into();
            }
            list.push(connection);
        }
        *section = list.into();
    }

    for (index, connection) in section.as_array_mut().into_iter().flatten().enumerate() {
        if let Value::Object(fields) = connection
            && !fields.contains_key("config")
        {
            let (settings, options): (Map<_, _>, Map<_, _>) = std::mem::take(fields)
                .into_iter()
                .partition(|(key, _)| SETTINGS.contains(&key.as_str()));
            *fields = settings;
            fields.insert("config".to_owned(), options.into());

            let original = origins.original(&format!("/connections/{index}"));
            origins.insert(format!("/connections/{index}/config"), &original);
        }
    }
}
