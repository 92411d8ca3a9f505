. "$manual/guide.sh"
follow_guide index 1

before_5() { until_true runs_version signups 1; }
