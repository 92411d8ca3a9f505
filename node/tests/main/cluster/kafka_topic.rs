//! The manual's recipe for spreading one Kafka topic over several nodes.

use std::{collections::BTreeMap, fs, ops::Range, sync::atomic::Ordering};

use hermod_testkit::{KafkaTestBroker, KafkaTestRecord};
use serde_json::Value;

use super::{MockHttpService, NAMES, NodeProcessCluster};
use crate::process::{hermod, text, wait_for};

const PAGE: &str = include_str!("../../../../docs/operate/kafka-scaling.md");
const PARTITIONS: u32 = 6;

/// Three nodes that each run one workflow of the recipe.
struct SharedTopicScenario {
    cluster: NodeProcessCluster,
    broker: KafkaTestBroker,
    service: MockHttpService,
}

impl SharedTopicScenario {
    fn start() -> Self {
        let broker = KafkaTestBroker::start_for_crashes();
        broker.create("orders", PARTITIONS, &[]);
        let scenario = Self {
            cluster: NodeProcessCluster::start(),
            broker,
            service: MockHttpService::default(),
        };
        scenario.cluster.wait_for_workers();

        let (_, from_recipe) = PAGE.split_once("```yaml\n").unwrap();
        let (recipe, _) = from_recipe.split_once("```").unwrap();
        let target = format!("http://127.0.0.1:{}/", scenario.service.start());
        for name in NAMES {
            let document = recipe
                .replace("n1", name)
                .replace("kafka.example.com:9092", &scenario.broker.address())
                .replace("https://orders.example.com/", &target);
            assert!(!document.contains("example.com"), "{document}");

            fs::write(scenario.cluster.node_dir(0).join("orders.yaml"), document).unwrap();
            scenario.run(&["apply", "-f", "orders.yaml", "--start"]);
        }
        scenario
    }

    fn run(&self, arguments: &[&str]) {
        let output = hermod(&self.cluster.node_dir(0))
            .env(
                "HERMOD_SERVER",
                format!("http://{}", self.cluster.running_node(0).address),
            )
            .env("HERMOD_TOKEN", &self.cluster.token)
            .args(arguments)
            .output()
            .unwrap();
        assert!(output.status.success(), "{}", text(&output.stderr));
    }

    fn status(&self, index: usize) -> Value {
        let path = format!("/api/workflows/orders-{}/status", NAMES[index]);
        self.cluster.get(self.cluster.running_node(index), &path)
    }

    /// Returns whether each running node reads this many partitions.
    fn each_node_reads(&self, partitions: f64) -> bool {
        self.cluster.running_nodes().all(|(index, _)| {
            let status = self.status(index);
            let mut gauges = status["source"]["report"]["gauges"]
                .as_array()
                .into_iter()
                .flatten();
            status["node"] == NAMES[index]
                && gauges.any(|gauge| gauge["name"] == "partitions" && gauge["value"] == partitions)
        })
    }

    /// Writes the numbers to every partition.
    fn produce(&self, numbers: Range<u32>) {
        let mut records = Vec::new();
        for number in numbers {
            for partition in 0..PARTITIONS {
                let mut record = KafkaTestRecord::new("key", &format!("{partition} {number}"));
                record.partition = Some(partition.cast_signed());
                records.push(record);
            }
        }
        self.broker.produce("orders", &records);
    }

    /// Keeps producing from `next` until each node has its share, and returns the next number.
    fn produce_during_rebalance(&self, mut next: u32, share: f64) -> u32 {
        wait_for("the rebalance", || {
            self.produce(next..next + 1);
            next += 1;
            self.each_node_reads(share)
        });
        next
    }

    /// Waits until every partition is committed up to `end`, and asserts that each has delivered
    /// exactly the numbers below it, in order.
    fn assert_delivered(&self, end: u32) {
        wait_for("the committed offsets", || {
            let offsets = self.broker.committed("hermod-orders");
            let finished = offsets
                .iter()
                .filter(|(_, _, next)| *next == i64::from(end));
            finished.count() == PARTITIONS as usize
        });

        let mut arrivals: BTreeMap<String, Vec<u32>> = BTreeMap::new();
        for body in self.service.received.lock().unwrap().iter() {
            let (partition, number) = body.split_once(' ').unwrap();
            arrivals
                .entry(partition.to_owned())
                .or_default()
                .push(number.parse().unwrap());
        }

        assert_eq!(arrivals.len(), PARTITIONS as usize);
        for (partition, numbers) in arrivals {
            assert_eq!(
                numbers,
                (0..end).collect::<Vec<_>>(),
                "partition {partition}"
            );
        }
    }
}

#[test]
#[ignore = "long: starts Kafka and three nodes, and waits for a group session to expire"]
fn i4_a_topic_spread_over_nodes_keeps_partition_order_when_a_node_dies_returns_and_stops() {
    let mut scenario = SharedTopicScenario::start();
    let mut next = scenario.produce_during_rebalance(0, 2.0);
    scenario.assert_delivered(next);

    // The node dies with messages that it has read but not delivered. All that it did deliver is
    // committed, so nothing may be repeated.
    scenario.service.unavailable.store(true, Ordering::SeqCst);
    scenario.produce(next..next + 20);
    next += 20;
    wait_for("a backlog", || {
        scenario.status(2)["buffered"].as_u64() > Some(0)
    });
    scenario.cluster.nodes[2].take().unwrap().kill();
    scenario.service.unavailable.store(false, Ordering::SeqCst);
    next = scenario.produce_during_rebalance(next, 3.0);
    scenario.assert_delivered(next);

    scenario.cluster.nodes[2] = Some(scenario.cluster.start_node(2));
    next = scenario.produce_during_rebalance(next, 2.0);
    scenario.assert_delivered(next);

    scenario.produce(next..next + 100);
    scenario.cluster.nodes[1].take().unwrap().stop();
    next = scenario.produce_during_rebalance(next + 100, 3.0);
    scenario.assert_delivered(next);
}
