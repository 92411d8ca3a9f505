//! The metrics of remote workers, merged into the API server's `/metrics`.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::future::join_all;
use hermod_storage::registry::WorkerRecord;
use serde_json::Value;
use tokio::{
    sync::Mutex,
    time::{Instant, timeout},
};

use super::{
    peers,
    rpc::{self, NodeRuntimeRequest},
};
use crate::{base::node_id::parse_hex, context::PlatformContext};

/// The metric families of `/readyz`.
const READINESS_METRICS: [&str; 2] = [
    "hermod_readiness_status",
    "hermod_readiness_latency_seconds",
];

/// How long a scrape waits for the list of workers, and then for their responses.
const DEADLINE: Duration = Duration::from_secs(2);

/// Gauge that shows, for each remote worker, whether its series are in this scrape.
const UP: &str = "hermod_worker_metrics_up";

/// Each worker's ID and, if it responded, its metrics in the text format.
type WorkerScrapes = Arc<Vec<(String, Option<String>)>>;

/// Collects the metrics of remote workers.
#[derive(Default)]
pub(crate) struct RemoteMetrics {
    /// The latest collection, and when it finished.
    latest: Mutex<Option<(Instant, WorkerScrapes)>>,
}

impl RemoteMetrics {
    /// Adds the series of remote workers to those of this node.
    pub(crate) async fn add_to(&self, context: &PlatformContext, local: String) -> String {
        let requested_at = Instant::now();
        // I9: concurrent scrapes share one collection.
        let mut latest = self.latest.lock().await;
        let scrapes = match &*latest {
            Some((finished_at, scrapes)) if *finished_at > requested_at => scrapes.clone(),
            _ => {
                let scrapes = Arc::new(collect(context).await);
                *latest = Some((Instant::now(), scrapes.clone()));
                scrapes
            }
        };
        drop(latest);
        if scrapes.is_empty() {
            return local;
        }
        merge(&local, &scrapes)
    }
}

async fn collect(context: &PlatformContext) -> Vec<(String, Option<String>)> {
    let listing = async {
        (
            context.registry().workers().await,
            peers::all(context).await,
        )
    };
    let Ok((Ok(workers), peers)) = timeout(DEADLINE, listing).await else {
        return Vec::new();
    };
    let now_ms = context.store().now_ms();
    let node_of = |worker: &WorkerRecord| worker.node.as_deref().and_then(parse_hex);
    let is_remote = |worker: &WorkerRecord| {
        // Standalone nodes are API servers themselves. If each included the others, sums would
        // count everything several times.
        let is_worker_only = worker.more.get("mode").and_then(Value::as_str) == Some("worker");
        worker.is_alive(now_ms)
            && node_of(worker) != Some(context.owner.node)
            && (is_worker_only || !context.mode.has_worker())
    };
    let workers = workers.into_iter().map(|(_, worker)| worker);
    let scrapes = workers.filter(is_remote).map(|worker| {
        let peer = peers.iter().find(|peer| Some(peer.id) == node_of(&worker));
        async move {
            let Some(peer) = peer else {
                return (worker.id, None);
            };
            let response = timeout(
                DEADLINE,
                rpc::call_peer::<String>(context, peer, NodeRuntimeRequest::Metrics),
            );
            (worker.id, response.await.ok().and_then(Result::ok))
        }
    });
    join_all(scrapes.collect::<Vec<_>>()).await
}

/// A metric family in the text format, which allows `HELP` and `TYPE` only once and requires its
/// samples to be contiguous.
#[derive(Default)]
struct TextMetricFamily<'a> {
    help: Option<&'a str>,
    kind: Option<&'a str>,
    samples: String,
}

fn merge(local: &str, scrapes: &[(String, Option<String>)]) -> String {
    let mut families = BTreeMap::new();
    add_families(&mut families, local, None);
    let mut up = format!(
        "# HELP {UP} Whether a remote worker's metrics are included (1) or it did not answer (0)\n# TYPE {UP} gauge\n"
    );
    for (worker, text) in scrapes {
        let worker = worker.replace('\\', r"\\").replace('"', "\\\"");
        let label = format!("worker=\"{}\"", worker.replace('\n', r"\n"));
        up += &format!("{UP}{{{label}}} {}\n", u8::from(text.is_some()));
        if let Some(text) = text {
            add_families(&mut families, text, Some(&label));
        }
    }
    let mut merged = String::new();
    for family in families.into_values() {
        for line in family.help.into_iter().chain(family.kind) {
            merged += &format!("{line}\n");
        }
        merged += &family.samples;
    }
    merged + &up
}

fn add_families<'a>(
    families: &mut BTreeMap<&'a str, TextMetricFamily<'a>>,
    text: &'a str,
    label: Option<&str>,
) {
    let mut name = "";
    for line in text.lines().filter(|line| !line.is_empty()) {
        let comment = line.strip_prefix("# ");
        if let Some(comment) = comment {
            name = comment.split(' ').nth(1).unwrap_or_default();
        }
        // These describe the worker's own probes, and are only set when those are requested.
        if label.is_some() && READINESS_METRICS.contains(&name) {
            continue;
        }
        let family = families.entry(name).or_default();
        match (comment, label) {
            (Some(comment), _) if comment.starts_with("HELP") => {
                family.help = family.help.or(Some(line));
            }
            (Some(_), _) => family.kind = family.kind.or(Some(line)),
            (None, None) => family.samples += &format!("{line}\n"),
            (None, Some(label)) => {
                // Label values may contain spaces; sample values do not.
                let (series, value) = line.rsplit_once(' ').unwrap_or((line, ""));
                family.samples += &match series.strip_suffix('}') {
                    Some(unclosed) => format!("{unclosed},{label}}} {value}\n"),
                    None => format!("{series}{{{label}}} {value}\n"),
                };
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merges_families_and_labels_remote_series() {
        let local = "# HELP a A\n# TYPE a counter\na 1\n# HELP c C\n# TYPE c gauge\nc 3\n";
        let remote = "# HELP a Other\n# TYPE a counter\na 2\n\
                      # HELP b B\n# TYPE b histogram\nb_bucket{id=\"x} y\",le=\"1\"} 4\nb_count{id=\"x} y\"} 4\n";
        let scrapes = [
            ("w\"1".to_owned(), Some(remote.to_owned())),
            ("w2".to_owned(), None),
        ];
        let merged = merge(local, &scrapes);
        let expected = r#"# HELP a A
# TYPE a counter
a 1
a{worker="w\"1"} 2
# HELP b B
# TYPE b histogram
b_bucket{id="x} y",le="1",worker="w\"1"} 4
b_count{id="x} y",worker="w\"1"} 4
# HELP c C
# TYPE c gauge
c 3
"#;
        assert!(merged.starts_with(expected), "{merged}");
        assert!(merged.ends_with("_up{worker=\"w2\"} 0\n"), "{merged}");
    }
}
