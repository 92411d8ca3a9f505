//! Collects each subject's samples for one workload and summarizes them as result rows.

use serde::Serialize;

/// Samples for one workload: one per subject and repetition.
pub(crate) struct BenchCase {
    workload: &'static str,
    unit: &'static str,
    reference: &'static str,
    subjects: Vec<(&'static str, Vec<f64>)>,
}

/// One row of benchmark results.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(crate) struct ResultRow {
    /// Name of the workload.
    pub(crate) workload: &'static str,
    /// The implementation that was measured.
    pub(crate) subject: &'static str,
    /// The subject used as the baseline.
    pub(crate) reference: &'static str,
    /// Unit of `value`, `min` and `max`.
    pub(crate) unit: &'static str,
    /// Median across repetitions.
    pub(crate) value: f64,
    /// Minimum across repetitions.
    pub(crate) min: f64,
    /// Maximum across repetitions.
    pub(crate) max: f64,
    /// Number of repetitions.
    pub(crate) runs: usize,
    /// Median of the subject-to-reference ratios, computed per repetition.
    pub(crate) ratio: f64,
}

impl BenchCase {
    pub(crate) fn new(workload: &'static str, unit: &'static str, reference: &'static str) -> Self {
        Self {
            workload,
            unit,
            reference,
            subjects: Vec::new(),
        }
    }

    /// Records a subject's sample for the next repetition.
    pub(crate) fn sample(&mut self, subject: &'static str, value: f64) {
        match self.subjects.iter_mut().find(|(name, _)| *name == subject) {
            Some((_, samples)) => samples.push(value),
            None => self.subjects.push((subject, vec![value])),
        }
    }

    /// Returns the name of the workload.
    pub(crate) fn workload(&self) -> &'static str {
        self.workload
    }

    /// Removes a subject that failed partway through.
    pub(crate) fn remove_subject(&mut self, subject: &str) {
        self.subjects.retain(|(name, _)| *name != subject);
    }

    /// Returns the minimum and maximum per-repetition ratio of `subject` to another subject.
    pub(crate) fn ratio_range(&self, subject: &str, other: &str) -> (f64, f64) {
        let samples = |subject: &str| {
            let entry = self.subjects.iter().find(|(name, _)| *name == subject);
            entry.map_or(&[][..], |(_, samples)| samples)
        };
        let ratios = samples(subject).iter().zip(samples(other));
        ratios.fold((f64::INFINITY, 0.0), |(min, max), (sample, other)| {
            (min.min(sample / other), f64::max(max, sample / other))
        })
    }

    /// Returns one row per subject, in the order in which the subjects were first sampled.
    ///
    /// # Panics
    /// Panics if a subject's sample count differs from the reference's, which means that the runs
    /// were not interleaved.
    pub(crate) fn rows(&self) -> Vec<ResultRow> {
        let reference = self
            .subjects
            .iter()
            .find(|(subject, _)| *subject == self.reference);
        let reference = reference.map_or_default(|(_, samples)| samples.as_slice());
        let row = |(subject, samples): &(&'static str, Vec<f64>)| {
            assert_eq!(
                samples.len(),
                reference.len(),
                "`{subject}` in `{}`",
                self.workload
            );
            let ratios = samples
                .iter()
                .zip(reference)
                // Two zeros are equal, and JSON cannot represent NaN.
                .map(|(ours, theirs)| {
                    if *ours == 0.0 && *theirs == 0.0 {
                        1.0
                    } else {
                        ours / theirs
                    }
                });
            ResultRow {
                workload: self.workload,
                subject,
                reference: self.reference,
                unit: self.unit,
                value: round(median(samples.clone())),
                min: round(samples.iter().copied().fold(f64::INFINITY, f64::min)),
                max: round(samples.iter().copied().fold(f64::NEG_INFINITY, f64::max)),
                runs: samples.len(),
                ratio: round(median(ratios.collect())),
            }
        };
        self.subjects.iter().map(row).collect()
    }
}

/// Returns the median, or the lower middle value for an even count.
pub(crate) fn median(mut samples: Vec<f64>) -> f64 {
    samples.sort_by(f64::total_cmp);
    samples
        .get(samples.len().saturating_sub(1) / 2)
        .copied()
        .unwrap_or(f64::NAN)
}

/// Returns the 99th percentile, by nearest rank.
pub(crate) fn p99(mut latencies: Vec<f64>) -> f64 {
    latencies.sort_by(f64::total_cmp);
    let index = (latencies.len() * 99).div_ceil(100).saturating_sub(1);
    latencies.get(index).copied().unwrap_or(f64::NAN)
}

/// Rounds to four significant digits, which exceeds the precision of these measurements.
fn round(value: f64) -> f64 {
    if value == 0.0 || !value.is_finite() {
        return value;
    }
    let scale = 10_f64.powi(3 - value.abs().log10().floor() as i32);
    let rounded = (value * scale).round() / scale;
    if value.abs() >= 10_000.0 {
        value.round()
    } else {
        rounded
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ratio_is_median_of_per_repetition_ratios() {
        let mut case = BenchCase::new("w", "rec/s", "raw");
        for (raw, ours) in [(100.0, 50.0), (10.0, 10.0), (1000.0, 600.0)] {
            case.sample("raw", raw);
            case.sample("hermod", ours);
        }
        let rows = case.rows();
        assert_eq!(
            (rows[0].subject, rows[0].ratio, rows[0].value),
            ("raw", 1.0, 100.0)
        );
        let ResultRow {
            value,
            min,
            max,
            ratio,
            runs,
            ..
        } = rows[1];
        assert_eq!((value, min, max, ratio, runs), (50.0, 10.0, 600.0, 0.6, 3));
    }

    #[test]
    #[should_panic(expected = "`hermod` in `w`")]
    fn panics_on_non_interleaved_samples() {
        let mut case = BenchCase::new("w", "rec/s", "raw");
        case.sample("raw", 1.0);
        case.sample("hermod", 1.0);
        case.sample("hermod", 1.0);
        case.rows();
    }

    #[test]
    fn removed_subject_has_no_row_and_ratio_range_is_per_repetition() {
        let mut case = BenchCase::new("w", "rec/s", "raw");
        for (raw, rerun) in [(10.0, 9.0), (100.0, 120.0)] {
            case.sample("raw", raw);
            case.sample("again", rerun);
        }
        case.sample("failed", 1.0);
        case.remove_subject("failed");
        assert_eq!(case.rows().len(), 2);
        assert_eq!(case.ratio_range("again", "raw"), (0.9, 1.2));
    }

    #[test]
    fn rounds_to_four_significant_digits() {
        let text = |value: f64| round(value).to_string();
        assert_eq!(text(0.123_456), "0.1235");
        assert_eq!(text(123.456), "123.5");
        assert_eq!(text(123_456.7), "123457");
    }
}
