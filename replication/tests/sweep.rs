//! Random fault schedules. `make sweep-replication` runs more of them.

mod parallel;

use std::{io::ErrorKind, ops::RangeInclusive, time::Duration};

use hermod_wal::disk::{SimDiskFault, SimFaultPlan};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng, seq::IndexedRandom as _};

use crate::sim::{
    Cluster, ClusterOptions, LinkQuality, SEGMENT_BYTES, Shutdown, Slowness, millis, now, secs,
};

const NODES: usize = 4;

/// Faults per seed. They accumulate until a [`Fault::Heal`].
const FAULTS: RangeInclusive<usize> = 3..=12;

#[derive(Debug)]
enum Fault {
    Stop(usize, Shutdown),
    Restart(usize, Shutdown),
    PowerLossOfAll,
    /// Happens only if the group can survive it.
    Wipe(usize),
    /// Deletes a segment, or else damages the checkpoint, if the group can survive it.
    LoseFile(usize, Option<usize>),
    Pause(usize),
    Isolate(usize),
    Cut(usize, usize),
    Reset(usize, usize),
    HoldMessages(usize),
    Links(LinkQuality),
    SlowDisk(usize, Duration),
    Throttle(usize),
    SlowEverywhere(Slowness),
    /// No disk completes a sync for a while.
    Stall,
    /// Leaves this many bytes.
    FullDisk(usize, u64),
    FailingDisk(usize, SimFaultPlan),
    HandOver(usize),
    /// Makes all other nodes the voters, unless a change is in progress.
    RemoveVoter(usize),
    Heal,
}

fn random_fault(rng: &mut StdRng, leader: Option<usize>) -> Fault {
    let (any, other) = (rng.random_range(0..NODES), rng.random_range(0..NODES));
    let node = if rng.random() {
        leader.unwrap_or(any)
    } else {
        any
    };
    let how = *[Shutdown::Kill, Shutdown::PowerLoss].choose(rng).unwrap();
    match rng.random_range(0..29) {
        0 => Fault::Stop(node, how),
        1 | 2 => Fault::Restart(node, how),
        3 => Fault::PowerLossOfAll,
        4 => Fault::Wipe(node),
        5 => Fault::Pause(node),
        6 => Fault::Isolate(node),
        7 => Fault::Cut(node, other),
        8 => Fault::Reset(other, node),
        9 => Fault::HoldMessages(node),
        10 => Fault::Links(LinkQuality {
            min_delay: Duration::ZERO,
            max_delay: millis(rng.random_range(0..150)),
            loss: rng.random_range(0.0..0.05),
            duplication: rng.random_range(0.0..0.2),
        }),
        11 => Fault::SlowDisk(node, millis(10 << rng.random_range(0..8))),
        12 => Fault::FullDisk(node, rng.random_range(0..4 * u64::from(SEGMENT_BYTES))),
        13 | 14 => Fault::FailingDisk(node, random_disk_faults(rng)),
        15 | 16 => Fault::HandOver(other),
        17 => Fault::RemoveVoter(node),
        18 => Fault::Stall,
        19 => Fault::LoseFile(node, rng.random::<bool>().then(|| rng.random_range(0..100))),
        20 => Fault::Throttle(node),
        21 => Fault::SlowEverywhere(*Slowness::BEARABLE.choose(rng).unwrap()),
        _ => Fault::Heal,
    }
}

fn random_disk_faults(rng: &mut StdRng) -> SimFaultPlan {
    let mut plan = SimFaultPlan::default();
    let fault = Some(SimDiskFault {
        after: rng.random_range(0..10),
        times: rng.random_range(1..5),
        kind: *[ErrorKind::Other, ErrorKind::StorageFull]
            .choose(rng)
            .unwrap(),
    });
    match rng.random_range(0..4) {
        0 => plan.sync = fault,
        1 => plan.write = fault,
        2 => plan.name = fault,
        // Together with a later power loss, this is a crash between any two disk operations.
        _ => plan.gone_after = Some(rng.random_range(0..100)),
    }
    plan
}

fn inject(cluster: &mut Cluster, fault: &Fault) {
    match *fault {
        Fault::Stop(node, how) => cluster.stop(node, how),
        Fault::Restart(node, how) => cluster.restart(node, how),
        Fault::PowerLossOfAll => {
            for node in cluster.all() {
                cluster.stop(node, Shutdown::PowerLoss);
            }
            cluster.heal();
        }
        Fault::Wipe(node) if cluster.has_desired_voters() => cluster.restart(node, Shutdown::Wipe),
        Fault::RemoveVoter(removed) if cluster.has_desired_voters() => {
            let voters: Vec<_> = cluster.all().filter(|node| *node != removed).collect();
            cluster.set_voters(&voters);
        }
        Fault::LoseFile(node, segment) if cluster.has_desired_voters() => {
            cluster.stop(node, Shutdown::Kill);
            let (disk, segments) = (&cluster.disk(node).sim, cluster.segments(node, 0));
            match segment.filter(|_| !segments.is_empty()) {
                Some(segment) => disk.delete(&segments[segment % segments.len()]),
                None => disk.change(&cluster.checkpoint(node, 0), |file| file.push(1)),
            }
            cluster.start(node);
        }
        Fault::Wipe(_) | Fault::RemoveVoter(_) | Fault::LoseFile(..) => {}
        Fault::Pause(node) => cluster.set_paused(node, true),
        Fault::Isolate(node) => cluster.isolate(node),
        Fault::Cut(from, to) => cluster.network.cut(from, to),
        Fault::Reset(from, to) => cluster.network.reset(from, to),
        Fault::HoldMessages(node) => cluster.network.hold(node),
        Fault::Links(quality) => cluster.network.set_quality(quality),
        Fault::SlowDisk(node, time) => cluster.disk(node).set_sync_time(time),
        Fault::Throttle(node) => cluster.slow_down(node, Slowness::TENTH_OF_A_CORE),
        Fault::SlowEverywhere(slowness) => {
            for node in cluster.all() {
                cluster.slow_down(node, slowness);
            }
        }
        Fault::Stall => {
            for time in [millis(1500), Duration::ZERO] {
                cluster
                    .all()
                    .for_each(|node| cluster.disk(node).set_sync_time(time));
                cluster.run_for(time);
            }
        }
        Fault::FullDisk(node, left) => {
            let disk = cluster.disk(node);
            disk.set_capacity(Some(disk.sim.bytes() + left));
        }
        Fault::FailingDisk(node, plan) => cluster.disk(node).sim.set_faults(plan),
        Fault::HandOver(to) => {
            if let Some(leader) = cluster.leader() {
                let (group, to) = (cluster.group(leader, 0).unwrap(), cluster.member(to));
                cluster.spawn(leader, async move { group.hand_over(to).await });
            }
        }
        Fault::Heal => cluster.heal(),
    }
}

/// Runs one schedule, and then checks that the groups recover once the faults end.
fn run(seed: u64) {
    let mut rng = StdRng::seed_from_u64(seed);
    let mut cluster = Cluster::new(ClusterOptions {
        seed,
        nodes: NODES,
        groups: 1 + usize::from(rng.random_bool(0.25)),
        scrub_interval: Some(secs(10)),
        ..ClusterOptions::default()
    });
    cluster.write_interval = Some(millis(*[20, 50, 100, 200].choose(&mut rng).unwrap()));
    for model in &mut cluster.models {
        model.retention = *[None, Some(10), Some(100)].choose(&mut rng).unwrap();
    }
    // With a delay, a fault can strike between a request and its response.
    let links = LinkQuality {
        max_delay: millis(rng.random_range(0..30)),
        ..LinkQuality::default()
    };
    cluster.network.set_quality(links);
    for _ in 0..rng.random_range(FAULTS) {
        let longest = *[200, 2000, 4000].choose(&mut rng).unwrap();
        cluster.run_for(millis(rng.random_range(0..longest)));
        let fault = random_fault(&mut rng, cluster.leader());
        eprintln!("seed {seed} at {:.2?}: {fault:?}", now());
        inject(&mut cluster, &fault);
    }
    cluster.run_for(millis(rng.random_range(0..2000)));
    cluster.network.set_quality(links);
    cluster.heal();
    cluster.assert_converges();
    // No disk was set back, so a conflict would be a false alarm.
    for node in cluster.all() {
        assert_eq!(crate::restored_disks::conflicts(&mut cluster, node), []);
    }

    // Whatever came before, slowness alone stops nothing.
    let slowness = *Slowness::BEARABLE.choose(&mut rng).unwrap();
    eprintln!("seed {seed} at {:.2?}: {slowness:?} everywhere", now());
    cluster.wait_for_writes(10);
    inject(&mut cluster, &Fault::SlowEverywhere(slowness));
    // A new segment takes up to five commits in a row, and each may wait for two syncs.
    cluster.assert_keeps_running(secs(5), secs(2) + 10 * slowness.longest_sync());

    let model = &cluster.models[0];
    let summary = format!(
        "at {:.2?}: {} batches in {} sessions, {} chunks transferred",
        now(),
        model.acknowledged,
        model.sessions,
        cluster.network.bulk_requests()
    );
    drop(cluster);
    eprintln!("seed {seed} passed {summary}");
}

#[test]
fn i1_i5_random_faults_lose_nothing_and_never_overlap_sessions() {
    let runs = if hermod_testkit::is_long_run() { 20 } else { 6 };
    parallel::sweep(hermod_testkit::sweep_seeds(runs), run);
}
