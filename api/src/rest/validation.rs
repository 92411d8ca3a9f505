//! Validates request bodies against the route table's schemas, reporting all errors at once.

use std::collections::HashMap;

use jsonschema::Validator;
use serde::Serialize;
use serde_json::{Value, json};

use crate::diagnostic::DocumentDiagnostic;

/// Maximum number of errors reported for one body.
const MAX_ERRORS: usize = 50;

/// The compiled schemas of all request bodies.
pub(crate) struct RequestValidators {
    by_operation: HashMap<&'static str, Validator>,
}

impl RequestValidators {
    /// Compiles the schemas. A failure indicates a bug in the route table.
    pub(crate) fn new(
        schemas: impl IntoIterator<Item = (&'static str, impl Serialize)>,
        components: &impl Serialize,
    ) -> Result<Self, String> {
        let mut by_operation = HashMap::new();
        for (id, schema) in schemas {
            let document = json!({"allOf": [schema], "components": {"schemas": components}});
            let validator = jsonschema::draft202012::new(&document).map_err(|error| {
                format!("invalid request schema for `{id}`: {}", error.masked())
            })?;
            by_operation.insert(id, validator);
        }
        Ok(Self { by_operation })
    }

    /// Returns the validation errors of a body.
    pub(crate) fn check(&self, operation_id: &str, body: &Value) -> Vec<DocumentDiagnostic> {
        let Some(validator) = self.by_operation.get(operation_id) else {
            return Vec::new();
        };
        let errors = validator.iter_errors(body).take(MAX_ERRORS);
        let to_diagnostic = |error: jsonschema::ValidationError<'_>| DocumentDiagnostic {
            pointer: error.instance_path().to_string(),
            // I10: an invalid value may still be a secret.
            message: error.masked().to_string(),
            warning: false,
        };
        errors.map(to_diagnostic).collect()
    }
}
