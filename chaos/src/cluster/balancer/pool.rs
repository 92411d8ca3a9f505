//! Client-side load balancing, with the same health checks as HAProxy.

use std::{
    net::SocketAddr,
    sync::{
        Arc, Weak,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use crate::http;

/// Interval between health checks.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Consecutive failed checks after which a node gets no requests.
const MAX_FAILED_CHECKS: usize = 2;

/// The nodes, each with its number of consecutive failed checks.
pub(in crate::cluster) struct NodePool {
    nodes: Vec<(SocketAddr, AtomicUsize)>,
    next: AtomicUsize,
}

impl NodePool {
    /// Starts checking the nodes, until the pool is dropped.
    pub(in crate::cluster) fn start(
        addresses: &[SocketAddr],
        check_timeout: Duration,
    ) -> Arc<Self> {
        let nodes = addresses.iter().map(|address| (*address, 0.into()));
        let pool = Arc::new(Self {
            nodes: nodes.collect(),
            next: 0.into(),
        });
        for index in 0..addresses.len() {
            let pool = Arc::downgrade(&pool);
            std::thread::spawn(move || check_node(&pool, index, check_timeout));
        }
        pool
    }

    /// Returns the healthy nodes, starting with a different one each time.
    pub(super) fn rotate(&self) -> Vec<SocketAddr> {
        let nodes = self.nodes.iter();
        let mut healthy: Vec<_> = nodes
            .filter(|(_, failed)| failed.load(Ordering::Relaxed) < MAX_FAILED_CHECKS)
            .map(|(address, _)| *address)
            .collect();
        let first = self.next.fetch_add(1, Ordering::Relaxed) % healthy.len().max(1);
        healthy.rotate_left(first);
        healthy
    }
}

fn check_node(pool: &Weak<NodePool>, index: usize, timeout: Duration) {
    while let Some(pool) = pool.upgrade() {
        let (address, failed) = &pool.nodes[index];
        if http::is_ready(*address, timeout) {
            failed.store(0, Ordering::Relaxed);
        } else {
            failed.fetch_add(1, Ordering::Relaxed);
        }
        drop(pool);
        std::thread::sleep(CHECK_INTERVAL);
    }
}
