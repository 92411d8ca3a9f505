//! Lets the waits of many tables overlap without multiplying the load on the databases (I11).
//!
//! One table at a time is scanned. A table that has to wait for its sink gives up that turn. A few
//! waiting tables keep their connections, and the others reconnect, one at a time, for each read.

use std::collections::HashMap;

use hermod_sdk::Dataset;
use tokio::sync::{Semaphore, SemaphorePermit};

use crate::{
    interruption::Interruption,
    pair::{Mismatch, Opened, Pair, Route, RowId, Suspect},
    settle::Recheck,
};

/// Number of waiting tables that keep their connections.
const KEPT_OPEN_MAX: usize = 3;

/// A table with more suspects never disconnects, which limits the number of such tables (I9).
const DISCONNECTED_SUSPECTS_MAX: usize = 1_000;

/// The permits that the tables of a verification share.
pub(crate) struct ReadPermits {
    scan: Semaphore,
    /// For a read that needs new connections or reads whole tables.
    recheck: Semaphore,
    keep_open: Semaphore,
}

impl ReadPermits {
    pub(crate) fn new() -> Self {
        Self {
            scan: Semaphore::new(1),
            recheck: Semaphore::new(1),
            keep_open: Semaphore::new(KEPT_OPEN_MAX),
        }
    }

    /// Waits until no other table is being scanned.
    pub(crate) async fn scan_turn(&self) -> SemaphorePermit<'_> {
        acquire(&self.scan).await
    }
}

async fn acquire(semaphore: &Semaphore) -> SemaphorePermit<'_> {
    semaphore.acquire().await.expect("it is never closed")
}

/// A table and its copy, which are connected while they hold one of the permits.
pub(crate) struct PairAccess<'a> {
    /// Read it only through [`scan`](Self::scan) and [`Recheck`].
    pub(crate) pair: Box<Pair>,
    route: &'a Route,
    dataset: &'a Dataset,
    permits: &'a ReadPermits,
    scan_turn: Option<SemaphorePermit<'a>>,
    kept_open: Option<SemaphorePermit<'a>>,
}

impl<'a> PairAccess<'a> {
    pub(crate) fn new(
        pair: Box<Pair>,
        route: &'a Route,
        dataset: &'a Dataset,
        permits: &'a ReadPermits,
        scan_turn: SemaphorePermit<'a>,
    ) -> Self {
        Self {
            pair,
            route,
            dataset,
            permits,
            scan_turn: Some(scan_turn),
            kept_open: None,
        }
    }

    /// Waits for the table's turn to be scanned.
    pub(crate) async fn scan(&mut self) -> Result<&mut Pair, Interruption> {
        if self.scan_turn.is_none() {
            self.scan_turn = Some(self.permits.scan_turn().await);
            self.kept_open = None;
            self.connect().await?;
        }
        Ok(&mut self.pair)
    }

    /// Fails with `Reopen` if a table has been altered, such as a copy that has gained a column.
    pub(crate) async fn check_unaltered(&self) -> Result<(), Interruption> {
        let _permit = acquire(&self.permits.recheck).await;
        self.open_again().await.map(drop)
    }

    async fn open_again(&self) -> Result<Box<Pair>, Interruption> {
        match Box::pin(Pair::open(self.route, self.dataset, self.pair.hints)).await? {
            Opened::Pair(current) if current.has_same_tables(&self.pair) => Ok(current),
            _ => Err(Interruption::Reopen),
        }
    }

    async fn connect(&mut self) -> Result<(), Interruption> {
        if !self.pair.is_connected() {
            let current = self.open_again().await?;
            self.pair.take_connections(*current);
        }
        Ok(())
    }

    /// Makes way for other tables while this many suspects wait for the sink.
    fn make_way(&mut self, suspects: usize) {
        if suspects == 0 && self.scan_turn.is_some() {
            return;
        }
        if self.kept_open.is_none() {
            self.kept_open = self.permits.keep_open.try_acquire().ok();
        }
        if self.kept_open.is_some() || suspects <= DISCONNECTED_SUSPECTS_MAX {
            self.scan_turn = None;
        }
        if self.kept_open.is_none() && self.scan_turn.is_none() {
            self.pair.disconnect();
        }
    }
}

impl Recheck for PairAccess<'_> {
    async fn recheck(
        &mut self,
        suspects: &[&Suspect],
    ) -> Result<HashMap<RowId, Mismatch>, Interruption> {
        if suspects.is_empty() {
            return Ok(HashMap::new());
        }

        let permits = self.permits;
        let _permit = if self.pair.is_connected() && self.pair.is_keyed() {
            None
        } else {
            Some(acquire(&permits.recheck).await)
        };
        self.connect().await?;

        let mismatches = if self.pair.is_keyed() {
            self.pair.recheck_keys(suspects).await?
        } else {
            self.pair.recheck_multisets(suspects).await?
        };
        self.make_way(mismatches.len());
        Ok(mismatches)
    }

    fn can_sample(&self) -> bool {
        self.pair.is_keyed()
    }

    async fn sample(
        &mut self,
        suspects: &[&Suspect],
    ) -> Result<HashMap<RowId, Mismatch>, Interruption> {
        if !self.pair.is_connected() {
            self.kept_open = Some(acquire(&self.permits.keep_open).await);
            self.connect().await?;
        }
        self.pair.recheck_keys(suspects).await
    }
}
