use super::*;

fn write(
    value: u64,
    based_on: u64,
    started: Micros,
    ended: Micros,
    outcome: RegisterWriteOutcome,
) -> RegisterWrite {
    RegisterWrite {
        register: 0,
        value,
        based_on,
        started_at: started,
        ended_at: ended,
        outcome,
    }
}

fn check_history(
    writes: Vec<RegisterWrite>,
    reads: Vec<RegisterRead>,
    final_value: u64,
) -> RegisterVerdict {
    let history = RegisterHistory {
        writes,
        reads,
        status_counts: BTreeMap::new(),
    };
    check(&history, &[final_value])
}

#[test]
fn history_with_rejected_and_unknown_writes_is_valid() {
    let writes = vec![
        write(1, 0, 0, 10, RegisterWriteOutcome::Acknowledged),
        write(2, 1, 11, 20, RegisterWriteOutcome::Unknown),
        write(3, 1, 12, 20, RegisterWriteOutcome::Rejected),
        write(4, 2, 30, 40, RegisterWriteOutcome::Acknowledged),
        write(5, 4, 41, 50, RegisterWriteOutcome::Unknown),
    ];
    assert_eq!(check_history(writes, vec![], 4), RegisterVerdict::default());
}

#[test]
fn detects_lost_write_and_lost_update() {
    let lost = vec![
        write(1, 0, 0, 10, RegisterWriteOutcome::Acknowledged),
        write(2, 1, 11, 20, RegisterWriteOutcome::Acknowledged),
    ];
    assert_eq!(check_history(lost, vec![], 1).violations.len(), 1);
    let forked = vec![
        write(1, 0, 0, 10, RegisterWriteOutcome::Acknowledged),
        write(2, 0, 1, 11, RegisterWriteOutcome::Acknowledged),
    ];
    assert_eq!(check_history(forked, vec![], 2).violations.len(), 1);
}

#[test]
fn detects_visible_rejected_write_and_never_written_value() {
    let rejected = vec![write(1, 0, 0, 10, RegisterWriteOutcome::Rejected)];
    assert_eq!(check_history(rejected, vec![], 1).violations.len(), 1);
    assert_eq!(check_history(vec![], vec![], 9).violations.len(), 1);
}

#[test]
fn detects_write_applied_before_older_write() {
    let writes = vec![
        write(2, 1, 0, 10, RegisterWriteOutcome::Acknowledged),
        write(1, 0, 11, 20, RegisterWriteOutcome::Acknowledged),
    ];
    assert_eq!(check_history(writes, vec![], 2).violations.len(), 1);
}

#[test]
fn counts_stale_reads_and_flags_reads_of_unapplied_writes() {
    let writes = || {
        vec![
            write(1, 0, 0, 10, RegisterWriteOutcome::Acknowledged),
            write(2, 1, 11, 20, RegisterWriteOutcome::Acknowledged),
            write(3, 2, 21, 22, RegisterWriteOutcome::Unknown),
        ]
    };
    let read = |value, started| RegisterRead {
        register: 0,
        value,
        started_at: started,
    };
    let verdict = check_history(writes(), vec![read(1, 15), read(1, 25), read(2, 30)], 2);
    assert_eq!((verdict.stale_reads, verdict.violations.len()), (1, 0));
    assert_eq!(
        check_history(writes(), vec![read(3, 30)], 2)
            .violations
            .len(),
        1
    );
}
