//! VRL programs in step configurations, under the key `vrl`.

use hermod_language::{Program, ProgramPurpose, ProgramRunError};
use hermod_sdk::TransformError;
use serde_json::{Map, Value};

use crate::plan::{DocumentSection, ValidationReport};

/// The configuration key.
pub(super) const KEY: &str = "vrl";

/// Compiles a step's program and returns it with the normalized configuration, or `None` if it is
/// missing or invalid.
pub(super) fn read(
    section: &mut DocumentSection<'_>,
    purpose: ProgramPurpose,
    report: &mut ValidationReport,
) -> Option<(Program, Map<String, Value>)> {
    let text = section.required(KEY, report)?;
    match Program::compile(text, purpose, section.pointer()) {
        Ok(program) => Some((
            program,
            Map::from_iter([(KEY.to_owned(), Value::from(text))]),
        )),
        Err(errors) => {
            for error in errors.0 {
                report.error(section.pointer_to(KEY), error.to_string());
            }
            None
        }
    }
}

/// Converts a program's runtime error to a step error.
pub(super) fn runtime_error(error: ProgramRunError) -> TransformError {
    TransformError::new(error.0)
}
