//! Windows over sources that are read once.

use hermod_sdk::SourceBoundedness::{self, Bounded, Unbounded, Unknown};

use super::*;
use crate::graph::operator::HELD_STATE_BYTES_MAX;

fn without_wait(boundedness: SourceBoundedness) -> OperatorFixture {
    let mut config = config(&json!({"size": "1m"}));
    config.as_object_mut().unwrap().remove("wait");
    OperatorFixture::new("aggregate", &config, &[]).with_boundedness(boundedness)
}

/// Opens two windows, ten minutes apart, and returns to the first.
fn start_unsorted(fixture: &OperatorFixture) -> OperatorSimulator<'_> {
    let mut step = fixture.start(NOON + 3_600_000);
    for (id, second) in [(1, 0), (2, 600), (3, 1)] {
        assert!(
            step.process(order(id, second, "DE", "1"))
                .unwrap()
                .is_empty()
        );
    }
    step
}

const FIRST_WINDOW: &str = "12:00:00 12:01:00 DE 2 2 1 1 1";

#[test]
fn no_window_closes_before_the_end_even_if_the_source_pauses() {
    let fixture = without_wait(Bounded);
    let finished = without_wait(Bounded).with_finished_inputs();
    let mut step = start_unsorted(&fixture);

    step.timing.now_ms += 600_000;
    step.timing.idle_ms = Some(600_000);
    assert!(step.advance_time().is_empty());

    step.timing.idle_ms = None;
    finished.reconfigure(&mut step);
    assert_eq!(results(&step.advance_time()), [FIRST_WINDOW]);
}

#[test]
fn a_chosen_wait_or_a_stream_closes_windows_as_time_advances() {
    let chosen = OperatorFixture::new("aggregate", &config(&json!({"size": "1m"})), &[]);
    for fixture in [chosen.with_boundedness(Bounded), without_wait(Unbounded)] {
        let mut step = fixture.start(NOON + 3_600_000);
        step.process(order(1, 0, "DE", "1")).unwrap();
        assert_eq!(step.process(order(2, 600, "DE", "1")).unwrap().len(), 1);
        assert!(step.process(order(3, 1, "DE", "1")).is_err());
    }
}

#[test]
fn i9_windows_close_above_the_state_budget() {
    let fixture = without_wait(Bounded);
    let mut step = start_unsorted(&fixture);

    let ballast = StateEncoder::default().text(&vec![0; HELD_STATE_BYTES_MAX]);
    step.put(StateEncoder::key(200), ballast);
    assert_eq!(results(&step.advance_time()), [FIRST_WINDOW]);
    assert!(step.process(order(4, 2, "DE", "1")).is_err());
}

#[test]
fn a_pipe_that_pauses_or_stays_open_is_a_stream() {
    let fixture = without_wait(Unknown);

    let mut paused = start_unsorted(&fixture);
    paused.timing.idle_ms = Some(2_000);
    assert_eq!(results(&paused.advance_time()), [FIRST_WINDOW]);

    let mut endless = start_unsorted(&fixture);
    endless.timing.now_ms += 60_000;
    endless.timing.ingested_at += 60_000;
    let emitted = endless.process(order(4, 601, "DE", "1")).unwrap();
    assert_eq!(results(&emitted), [FIRST_WINDOW]);
}
