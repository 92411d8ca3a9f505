//! Sources that are only queried by `lookup` steps and never read from.

use std::{collections::HashSet, sync::Arc};

use hermod_sdk::{
    ConfigProblems, ConnectorError, ConnectorSpec, DeliveryGuarantee, ErrorKind, Lookup,
    LookupQuery, Sink, SinkContext, SinkFactory, SourceFactory, SourceOpener, Text,
};

use super::{connector::DeclaredConnector, graph::DraftGraph};
use crate::plan::{
    DeliveryPlan, SinkPlan, SourcePlan, ValidationReport, extra_settings::LOOKUP_SOURCE_KIND,
};

/// Returns the lookup sources and validates the queries against them.
pub(super) fn lookup_sources(
    draft: &DraftGraph,
    sources: &[DeclaredConnector<SourcePlan>],
    report: &mut ValidationReport,
) -> Vec<SinkPlan> {
    let mut plans: Vec<SinkPlan> = Vec::new();
    for (index, id, query) in draft.lookup_queries() {
        let pointer = format!("/workflow/nodes/{index}/config");
        let Some(declared) = sources.iter().find(|source| source.id == id) else {
            report.error(
                format!("{pointer}/source"),
                format!("source `{id}` does not exist"),
            );
            continue;
        };
        // Errors in the source itself have already been reported.
        let Some(plan) = &declared.plan else { continue };
        let SourceOpener::Pull(factory) = &plan.opener else {
            let message = format!("source `{id}` is a push source and does not support lookups");
            report.error(format!("{pointer}/source"), message);
            continue;
        };
        if let Err(problems) = factory.lookup(&query) {
            report.problems.add_nested(&pointer, problems);
        }
        if plans.iter().all(|existing| *existing.id != *id) {
            plans.push(SinkPlan::for_lookup(id, plan.kind, Arc::clone(factory)));
        }
    }
    plans
}

/// Returns the IDs of the lookup sources.
pub(super) fn source_ids(draft: &DraftGraph) -> HashSet<String> {
    draft.lookup_queries().map(|(_, id, _)| id).collect()
}

impl SinkPlan {
    /// Creates the plan entry for a source that `lookup` steps refer to. It is listed after the
    /// sinks, and no messages are written to it or read from it.
    pub fn for_lookup(
        id: impl Into<Text>,
        kind: &'static str,
        source: Arc<dyn SourceFactory>,
    ) -> Self {
        Self {
            id: id.into(),
            kind: LOOKUP_SOURCE_KIND,
            factory: Arc::new(LookupSourceAdapter { kind, source }),
            delivery: DeliveryPlan::default(),
        }
    }
}

/// Adapts a lookup source so that it can be listed among a plan's sinks. It is queried, never
/// written to.
struct LookupSourceAdapter {
    kind: &'static str,
    source: Arc<dyn SourceFactory>,
}

/// The future returned by the sink factory methods.
type LookupAdapterFuture<'a, T> =
    std::pin::Pin<Box<dyn Future<Output = Result<T, ConnectorError>> + Send + 'a>>;

impl SinkFactory for LookupSourceAdapter {
    fn spec(&self) -> ConnectorSpec {
        ConnectorSpec {
            kind: self.kind,
            title: self.kind,
            summary: "Queried by lookup steps.",
            stability: hermod_sdk::ConnectorStability::Stable,
            locality: hermod_sdk::ConnectorLocality::Any,
            confirms: hermod_sdk::SinkDurability::Accepted,
            repeats: DeliveryGuarantee::AtLeastOnce,
            rereadable: false,
            partial: false,
        }
    }

    fn repeats(&self) -> DeliveryGuarantee {
        DeliveryGuarantee::AtLeastOnce
    }

    fn open(&self, _: SinkContext) -> LookupAdapterFuture<'_, Box<dyn Sink>> {
        Box::pin(async {
            let message = "a lookup source cannot be written to";
            Err(ConnectorError::new(ErrorKind::Internal, message))
        })
    }

    fn probe(&self) -> LookupAdapterFuture<'_, ()> {
        self.source.probe()
    }

    fn lookup(&self, query: &LookupQuery) -> Result<Arc<dyn Lookup>, ConfigProblems> {
        self.source.lookup(query)
    }
}
