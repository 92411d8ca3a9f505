//! Messages whose nodes look something up elsewhere.
//!
//! Evaluation never waits, and messages keep their order (I4). One that misses an answer is taken back, as if it had not been
//! evaluated; those behind it are looked through for what they will miss; all of that is asked for together, and it is evaluated
//! again. It may miss another answer then, which the first one has led to.

use std::time::Instant;

use hermod_sdk::{ConnectorError, Fact, Lookup, Message, Policy, Text};
use serde_json::Value;

use super::{GraphEvaluator, Into, TURN};
use crate::{
    buffer::Entry,
    crash_guard::{Evidence, GuardedAttempt},
    graph::{Facts, Graph, SinkSet, Witness},
    panics,
    pass::{Version, preparation::Outage},
    status::Board,
    stop::Stop,
};

/// Keys that are asked for together at most, but for those of one message.
const KEYS_MAX: usize = 10_000;

impl GraphEvaluator {
    /// Evaluates an entry once all answers are there; `behind` are those that follow it.
    pub(super) async fn evaluate_asking(
        &mut self,
        (entry, attempt): (Entry, Option<&GuardedAttempt>),
        behind: &[Entry],
        (version, only): (&Version, SinkSet),
        into: &mut Into<'_>,
    ) -> Result<(), Stop> {
        self.out.facts.make_room();
        // Cheap: text and bytes are shared.
        while !execute(attempt, || {
            self.evaluate_one(entry.clone(), version, only, into)
        }) {
            self.look_ahead(behind, version, only).await;
            let shown = (&self.board, &self.workflow);
            ask(&version.graph, &mut self.out.facts, shown).await?;
        }
        Ok(())
    }

    /// Finds what the messages behind one will miss.
    async fn look_ahead(&mut self, behind: &[Entry], version: &Version, only: SinkSet) {
        let (filtered, mut turn) = (self.out.filtered, Instant::now());
        for entry in behind {
            let of = self.versions.of(entry.seq);
            let is_same = of.is_some_and(|of| std::ptr::eq(&raw const **of, version));
            if !is_same || self.out.facts.missing() >= KEYS_MAX {
                break;
            }
            if let Some((is_raw, only)) = self.way(entry, only) {
                let attempt = match self.crash_watch.as_ref().zip(self.crash_key(entry)) {
                    // A suspect is evaluated only when it is its turn.
                    Some((watch, key)) if watch.evidence(key).is_some() => continue,
                    Some((watch, key)) => Some(watch.attempt_now(Evidence::none(key))),
                    None => None,
                };
                let message = (entry.message.clone(), is_raw);
                let (graph, out) = (&version.graph, &mut self.out);
                execute(attempt.as_ref(), || {
                    graph.enter(message, only, out, &mut Unseen);
                });
                self.out.undo(filtered);
            }
            if turn.elapsed() > TURN {
                tokio::task::yield_now().await;
                turn = Instant::now();
            }
        }
    }
}

fn execute<T>(attempt: Option<&GuardedAttempt>, work: impl FnOnce() -> T) -> T {
    match attempt {
        Some(attempt) => attempt.execute(work),
        None => work(),
    }
}

/// Asks for everything that is missing, for as long as it takes: an outage makes no dead letters.
async fn ask(graph: &Graph, facts: &mut Facts, shown: (&Board, &Text)) -> Result<(), Stop> {
    for (node, wanted) in facts.take_wanted() {
        let Some(lookup) = graph.lookup(node) else {
            continue;
        };
        let (id, source) = (&graph.nodes()[node].id, lookup.source());
        let asked = lookup.asked().map_err(|reason| {
            Stop::failed(format!(
                "node `{id}` cannot ask source `{source}`: {reason}"
            ))
        })?;
        let keys: Vec<Vec<Value>> = wanted.iter().map(|one| one.values.clone()).collect();
        let what = format!("node `{id}` has no answer of source `{source}`");
        let finding = find(&**asked, &keys, &what, shown);
        let found = panics::supervise(&format!("the lookup of step `{id}`"), finding).await?;
        if found.len() != keys.len() {
            let (answers, keys) = (found.len(), keys.len());
            let message = format!("source `{source}` gave {answers} answers for {keys} keys");
            return Err(Stop::failed(message));
        }
        for (wanted, fact) in wanted.into_iter().zip(found) {
            lookup.learn(node, wanted, fact, facts);
        }
    }
    Ok(())
}

async fn find(
    asked: &dyn Lookup,
    keys: &[Vec<Value>],
    what: &str,
    shown: (&Board, &Text),
) -> Result<Vec<Fact>, Stop> {
    let mut outage = Outage::new(what, shown);
    loop {
        let error: ConnectorError = match asked.find(keys).await {
            Ok(found) => {
                outage.end();
                return Ok(found);
            }
            Err(error) => error,
        };
        if error.kind().policy() == Policy::DeadLetter {
            outage.end();
            let refused = Fact::Refused(error.report());
            return Ok(vec![refused; keys.len()]);
        }
        outage.wait(&error).await?;
    }
}

/// Nobody looks on: what is evaluated here is taken back.
struct Unseen;

impl Witness for Unseen {
    fn comes(&mut self, _: usize, _: &Message) {}
    fn fails(&mut self, _: usize, _: &str) {}
    fn takes(&mut self, _: usize, _: usize, _: &Message) {}
}
