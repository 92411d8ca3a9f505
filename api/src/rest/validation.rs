//! Validates request bodies against the route table's schemas, reporting all errors at once.

use std::{collections::HashMap, sync::OnceLock};

use jsonschema::Validator;
use serde_json::{Value, json};

use crate::diagnostic::DocumentDiagnostic;

/// Maximum number of errors reported for one body.
const MAX_ERRORS: usize = 50;

/// The schemas of all request bodies. Each is compiled on first use, because compiling all of them
/// would be a large part of a node's start-up.
pub(crate) struct RequestValidators {
    by_operation: HashMap<&'static str, (Value, OnceLock<Validator>)>,
    components: Value,
}

impl RequestValidators {
    pub(crate) fn new(schemas: Vec<(&'static str, Value)>, components: Value) -> Self {
        let by_operation = schemas
            .into_iter()
            .map(|(id, schema)| (id, (schema, OnceLock::new())))
            .collect();
        Self {
            by_operation,
            components,
        }
    }

    fn validator(&self, operation_id: &str) -> Option<&Validator> {
        let (schema, compiled) = self.by_operation.get(operation_id)?;
        Some(compiled.get_or_init(|| {
            let document = json!({"allOf": [schema], "components": {"schemas": self.components}});
            jsonschema::draft202012::new(&document).expect("a test compiles every request schema")
        }))
    }

    /// Returns the validation errors of a body.
    pub(crate) fn check(&self, operation_id: &str, body: &Value) -> Vec<DocumentDiagnostic> {
        let Some(validator) = self.validator(operation_id) else {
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
