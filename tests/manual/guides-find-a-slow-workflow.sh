. "$manual/guide.sh"
follow_guide index 1

blames_crm() { hermod status leads | grep 'crm.*bottleneck'; }

before_2() { until_true runs_version leads 1; }
before_3() { until_true blames_crm; }
after() { (($(wc -l <data/crm.ndjson) >= 600)); }
