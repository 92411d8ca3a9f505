//! Locates the secrets in a document by its JSON Schema (I10).

use hermod_sdk::internal::OptionSchema;
use serde_json::Value;

use super::{ConnectorDescriptor, ConnectorDirection};

/// Maximum schema nesting depth. Connector schemas have three or four levels.
const MAX_DEPTH: usize = 16;

/// Returns pointers to the values in a document that its schema marks as `writeOnly`.
pub fn pointers(schema: &Value, document: &Value) -> Vec<String> {
    let mut secret_pointers = Vec::new();
    SecretFinder {
        root: schema,
        pointers: &mut secret_pointers,
    }
    .visit(schema, document, "", 0);
    secret_pointers.sort();
    secret_pointers.dedup();
    secret_pointers
}

/// Returns pointers to the secrets in a connector's configuration, or none if the connector is
/// unknown.
pub(crate) fn of_connector(
    connectors: &[ConnectorDescriptor],
    direction: ConnectorDirection,
    kind: &str,
    config: &Value,
) -> Vec<String> {
    let descriptor = connectors
        .iter()
        .find(|connector| connector.direction == direction && connector.kind == kind);
    descriptor.map_or_else(Vec::new, |connector| pointers(&connector.schema, config))
}

struct SecretFinder<'a> {
    root: &'a Value,
    pointers: &'a mut Vec<String>,
}

impl SecretFinder<'_> {
    fn visit(&mut self, schema: &Value, value: &Value, pointer: &str, depth: usize) {
        if depth > MAX_DEPTH {
            return;
        }
        let schema = OptionSchema::from(schema);
        if schema.is_write_only() {
            self.pointers.push(pointer.to_owned());
            return;
        }
        if let Some(target) = schema.reference()
            && let Some(target) = target
                .strip_prefix('#')
                .and_then(|location| self.root.pointer(location))
        {
            self.visit(target, value, pointer, depth + 1);
        }
        for branches in [schema.any_of(), schema.one_of(), schema.all_of()] {
            for branch in branches.values() {
                self.visit(branch, value, pointer, depth + 1);
            }
        }
        match value {
            Value::Object(fields) => {
                for (name, field) in fields {
                    if let Some(child_schema) = schema.declared(name).or(schema.other_properties())
                    {
                        self.visit(child_schema, field, &join_pointer(pointer, name), depth + 1);
                    }
                }
            }
            Value::Array(items) => {
                if let Some(child_schema) = schema.items() {
                    for (location, item) in items.iter().enumerate() {
                        self.visit(
                            child_schema,
                            item,
                            &format!("{pointer}/{location}"),
                            depth + 1,
                        );
                    }
                }
            }
            _ => {}
        }
    }
}

/// Appends an escaped key to a JSON pointer.
pub(crate) fn join_pointer(pointer: &str, name: &str) -> String {
    format!("{pointer}/{}", name.replace('~', "~0").replace('/', "~1"))
}
