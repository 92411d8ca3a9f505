use hermod_sdk::ErrorKind;

use super::*;
use crate::{
    delivery::{
        judgment::{AttemptVerdict, WriteFailure},
        keyed::request::AttemptEnd,
    },
    primitives::request_pool::TransientFailure,
};

const LIMIT: Duration = Duration::from_mins(10);

fn scheduler(requests_max: usize, isolates_keys: bool, clocks: FailureClocks) -> KeyScheduler {
    let plan = DeliveryPlan::default();
    let flow = Arc::new(FlowControl::new(&plan));
    let options = SchedulerOptions {
        plan,
        pool: PoolOptions {
            requests_max,
            is_adaptive: false,
            rate_limit: None,
            pause_max: LIMIT,
        },
        limits: EngineLimits::default(),
        sends_each: true,
        dead_letter_after: Some(LIMIT),
        isolates_keys,
    };
    KeyScheduler::new(options, flow, clocks, Instant::now())
}

fn refuse(request: &mut KeyedRequest) -> AttemptVerdict {
    request.error = Some(WriteFailure::new(ErrorKind::Unavailable, "500".to_owned()));
    AttemptVerdict::Failed(TransientFailure {
        class: FailureClass::Refused,
        retry_after: Duration::ZERO,
    })
}

/// Serves key 6 and refuses key 5 for an hour. Returns the minute of each dead letter.
fn give_up_times(isolates_keys: bool, wait: SinkWait) -> Vec<u64> {
    let mut scheduler = scheduler(4, isolates_keys, FailureClocks::default());
    let start = Instant::now();
    for (seq, key) in (0..).zip([5, 5, 5, 6]) {
        scheduler.queues.push(QueuedRecord::for_test(seq, key));
    }

    let mut times = Vec::new();
    for second in 1..3600 {
        let now = start + Duration::from_secs(second);
        while let SchedulerStep::Send(mut request, _) = scheduler.next(false, now) {
            let verdict = if request.first().key == 5 {
                refuse(&mut request)
            } else {
                scheduler.settle(&request.records.remove(0).ticket, false, true, now);
                AttemptVerdict::Accepted(Duration::ZERO)
            };
            scheduler.finish(*request, AttemptEnd::Judged(verdict), wait, now, now);
        }
        for abandoned in scheduler.take_abandoned() {
            scheduler.settle(&abandoned.records[0].ticket, false, false, now);
            times.push(second / 60);
        }
    }
    times
}

#[test]
fn i13_a_blamed_key_is_given_up_only_while_the_sink_waits_for_it() {
    assert_eq!(give_up_times(true, SinkWait::Nothing), [0; 0]);
    assert_eq!(give_up_times(true, SinkWait::Starved), [10, 10, 10]);

    let tens: Vec<u64> = give_up_times(false, SinkWait::Drain)
        .iter()
        .map(|minute| minute / 10)
        .collect();
    assert_eq!(tens, [1, 2, 3]);
}

#[test]
fn i13_retries_that_are_always_due_leave_turns_in_a_pool_of_one() {
    let mut clocks = FailureClocks::default();
    let failing = RecordId { seq: 0, part: 0 };
    clocks.records.insert(failing, Duration::ZERO);
    let mut scheduler = scheduler(1, true, clocks);
    scheduler.queues.push(QueuedRecord::for_test(0, 5));
    scheduler.queues.push(QueuedRecord::for_test(1, 6));

    let start = Instant::now();
    let mut keys = Vec::new();
    for minute in 1..=3 {
        let now = start + Duration::from_mins(minute);
        let SchedulerStep::Send(mut request, _) = scheduler.next(false, now) else {
            panic!("nothing is due");
        };
        keys.push(request.first().key);
        let end = AttemptEnd::Judged(refuse(&mut request));
        scheduler.finish(*request, end, SinkWait::Nothing, now, now);
    }
    assert_eq!(keys, [5, 5, 6]);
}
