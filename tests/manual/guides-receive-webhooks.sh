. "$manual/guide.sh"
start_postgres

numbers="SELECT string_agg(data->>'number', ',' ORDER BY (data->>'number')::int) FROM github_events WHERE data->>'event' = 'pull_request'"

before_2() { until_true works; }
before_3() { [[ "$(send 1) $(GITHUB_SECRET=wrong send 99)" == '200 401' ]]; }
before_4() { until_true query_returns "$numbers" "$(seq -s , 20)"; }
before_5() { until_true works; }
