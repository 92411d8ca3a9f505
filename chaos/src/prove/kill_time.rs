//! Chooses when a node is killed.

use std::time::Duration;

use rand::{RngExt as _, rngs::StdRng};

/// The point in a node's lifetime at which it is killed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum KillTime {
    /// This long after process start: before it is ready, during recovery, or shortly after.
    AfterStart(Duration),
    /// This long after its first acknowledgment.
    UnderLoad(Duration),
}

impl KillTime {
    /// Picks a random kill time: 25% during startup and recovery, 25% in the first milliseconds of
    /// work, when streams and files are created, and the rest anywhere in the first 300 ms.
    pub(super) fn sample(rng: &mut StdRng) -> Self {
        let micros = |min: u64, max: u64, rng: &mut StdRng| {
            Duration::from_micros(rng.random_range(min..max))
        };
        match rng.random_range(0..4) {
            0 => Self::AfterStart(micros(0, 80_000, rng)),
            1 => Self::UnderLoad(micros(0, 10_000, rng)),
            _ => Self::UnderLoad(micros(0, 300_000, rng)),
        }
    }
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng as _;

    use super::*;

    #[test]
    fn kill_times_are_deterministic_and_cover_both_kinds() {
        let draw = |seed| {
            let mut rng = StdRng::seed_from_u64(seed);
            (0..200)
                .map(|_| KillTime::sample(&mut rng))
                .collect::<Vec<_>>()
        };
        let kill_times = draw(7);
        assert_eq!(kill_times, draw(7));
        assert_ne!(kill_times, draw(8));
        let during_startup = kill_times
            .iter()
            .filter(|time| matches!(time, KillTime::AfterStart(_)))
            .count();
        assert!((20..80).contains(&during_startup), "{during_startup}");
    }
}
