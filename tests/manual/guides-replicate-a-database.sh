. "$manual/guide.sh"
start_postgres
follow_guide index 1

before_4() { query_returns 'TABLE customers ORDER BY id' $'1|Ada|GB\n3|Edsger|NL' reports; }
before_5() { until_true has_stopped shop; }
before_6() { until_true query_returns 'SELECT count(*) FROM pg_replication_slots' 0; }
