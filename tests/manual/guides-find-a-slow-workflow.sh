. "$manual/guide.sh"
follow_guide index 1

blames_crm() { hermod status leads | grep 'crm.*bottleneck'; }

before_2() { until_true runs_version leads 1; }
before_3() { until_true blames_crm; }
after() { diff <(grep -o '"query":"n=[0-9]*' data/crm.ndjson | cut -d = -f 2 | sort -nu) <(seq 600); }
