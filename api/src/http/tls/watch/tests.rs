use super::*;

const DAY: u64 = 24 * 60 * 60;

#[test]
fn persistent_error_is_reported_once() {
    let mut warnings = TlsWarningState::default();
    let is_reported = |warnings: &TlsWarningState| {
        warnings
            .last_error
            .as_ref()
            .is_some_and(|(_, is_reported)| *is_reported)
    };
    warnings.warn_on_load_error("half written".to_owned());
    assert!(!is_reported(&warnings));
    warnings.warn_on_load_error("another key".to_owned());
    assert!(!is_reported(&warnings), "a different error starts over");
    for _ in 0..2 {
        warnings.warn_on_load_error("another key".to_owned());
        assert!(is_reported(&warnings));
    }
}

#[test]
fn expiry_warning_is_daily_from_two_weeks_before() {
    let (mut warnings, expires) = (TlsWarningState::default(), 100 * DAY);
    let mut days = Vec::new();
    for half_day in 160..204 {
        let now = half_day * DAY / 2;
        warnings.warn_on_expiry(expires, now);
        if warnings.expiry_warned_at == Some(now) {
            days.push(now / DAY);
        }
    }
    // Starts at the first check within the two weeks and continues after expiry.
    assert_eq!(days, (86..102).collect::<Vec<_>>());
}
