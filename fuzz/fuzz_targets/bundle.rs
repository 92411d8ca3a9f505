//! Validates arbitrary workflow documents. Validation must return a plan or errors, and never
//! panic.
#![no_main]

use hermod_engine::{ConnectorCatalog, check};
use libfuzzer_sys::fuzz_target;

fuzz_target!(|data: &[u8]| {
    let Ok(bundle) = serde_json::from_slice(data) else {
        return;
    };
    let catalog = ConnectorCatalog {
        sources: hermod_connectors::SOURCES,
        sinks: hermod_connectors::SINKS,
    };
    match check(&bundle, &catalog) {
        Ok(checked) => assert!(
            !checked.plan.sinks.is_empty(),
            "a plan without a sink was accepted"
        ),
        Err(problems) => assert!(
            !problems.is_empty(),
            "a document was refused without a reason"
        ),
    }
});
