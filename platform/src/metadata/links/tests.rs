use super::*;

const TARGET: u64 = 2;
const RELAY: u64 = 3;

/// The links of `n1`. Each step takes a second.
struct LinkFixture {
    table: LinkTable,
    now: Instant,
}

impl LinkFixture {
    fn new() -> Self {
        let fixture = Self {
            table: LinkTable::default(),
            now: Instant::now(),
        };
        fixture.heartbeat(0);
        fixture
    }

    fn heartbeat(&self, heartbeat: u64) {
        let peers = [TARGET, RELAY].map(|id| LinkedPeer {
            id,
            name: format!("n{id}"),
            address: format!("n{id}:7400"),
            heartbeat: Some(heartbeat),
        });
        self.table.set_peers(peers.into(), self.now);
    }

    fn step(&mut self, id: u64, outcome: ProbeOutcome) {
        self.now += Duration::from_secs(1);
        self.table.record(id, outcome, self.now, self.now);
    }

    fn fail_probes(&mut self, count: usize) {
        for _ in 0..count {
            self.step(TARGET, ProbeOutcome::Failed);
        }
    }

    fn relay_reached_target(&mut self, age_ms: Option<u64>) {
        let mut report = LinkReport::default();
        report.reached.extend(age_ms.map(|age_ms| (TARGET, age_ms)));
        self.step(RELAY, ProbeOutcome::Report(report));
    }
}

#[test]
fn a_link_is_cut_only_while_another_node_reaches_the_peer() {
    let mut links = LinkFixture::new();
    links.fail_probes(1);
    links.relay_reached_target(Some(1_500));
    assert!(links.table.relay_for(TARGET).is_none());

    links.relay_reached_target(Some(100));
    assert_eq!(links.table.relay_for(TARGET).unwrap().id, RELAY);
    links.fail_probes(1);
    assert!(links.table.cut_links("n1").is_empty());
    links.fail_probes(1);
    assert_eq!(links.table.cut_links("n1"), [["n1", "n2"]]);

    // The peer dies just after a heartbeat.
    links.relay_reached_target(None);
    links.heartbeat(1);
    assert!(!links.table.is_isolated(TARGET));
    links.fail_probes(1);
    assert!(links.table.cut_links("n1").is_empty());
}

#[test]
fn a_peer_is_isolated_only_if_its_heartbeats_continue() {
    let mut links = LinkFixture::new();
    links.fail_probes(2);
    links.heartbeat(1);
    links.fail_probes(5);
    assert!(!links.table.is_isolated(TARGET));

    links.heartbeat(2);
    assert!(!links.table.is_isolated(TARGET), "it may have restarted");
    links.fail_probes(2);
    assert!(links.table.is_isolated(TARGET));
}

#[test]
fn a_peer_that_refuses_probes_is_called_directly_and_never_relayed_to() {
    let mut links = LinkFixture::new();
    links.fail_probes(1);
    links.step(TARGET, ProbeOutcome::Refused);
    links.relay_reached_target(Some(0));

    assert!(links.table.relay_for(TARGET).is_none());
    assert_eq!(links.table.unreachable_for(TARGET), None);
    assert_eq!(links.table.verified_address(TARGET), None);
}
