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
    pub(super) fn sample(random: &mut StdRng) -> Self {
        let micros = |from: u64, to: u64, random: &mut StdRng| {
            Duration::from_micros(random.random_range(from..to))
        };
        match random.random_range(0..4) {
            0 => Self::AfterStart(micros(0, 80_000, random)),
            1 => Self::UnderLoad(micros(0, 10_000, random)),
            _ => Self::UnderLoad(micros(0, 300_000, random)),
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
            let mut random = StdRng::seed_from_u64(seed);
            (0..200)
                .map(|_| KillTime::sample(&mut random))
                .collect::<Vec<_>>()
        };
        let kill_times = draw(7);
        assert_eq!(kill_times, draw(7));
        assert_ne!(kill_times, draw(8));
        let in_start = kill_times
            .iter()
            .filter(|m| matches!(m, KillTime::AfterStart(_)))
            .count();
        assert!((20..80).contains(&in_start), "{in_start}");
    }
}
