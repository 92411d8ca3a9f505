. "$manual/guide.sh"
follow_guide index 1

is_paused() { hermod status prices | grep -i paused; }

before_2() { until_true runs_version prices 2; }
before_3() { until_true is_paused; }
before_6() { until_true runs_version prices 3; }
after() { [[ "$(sort -u data/ledger.ndjson)" == '{"euros":5,"cents":500}' ]]; }
