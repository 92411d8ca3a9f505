. "$manual/guide.sh"
start_postgres
follow_guide index 1

before_5() { until_true has_stopped events; }
after() { until_true query_returns 'SELECT count(*) FROM pg_replication_slots' 0; }
