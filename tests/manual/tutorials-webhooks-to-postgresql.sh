. "$manual/tutorial.sh"
start_postgres
ids() { query_returns "SELECT string_agg(id::text, ',' ORDER BY id) FROM orders" "$1"; }

before_3() { until_true works; }
before_4() { until_true query_returns 'TABLE orders' '1|book|12.50'; }
# Order 2 is a dead letter, and order 3 was delivered after it.
before_6() {
    until_true ids 1,3
    until_true hermod dlq show 0
}
before_8() { until_true ids 1,2,3; }
before_9() { until_true ids "$(seq -s , 23)"; }
before_10() { until_true works; }
