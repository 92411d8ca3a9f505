. "$manual/guide.sh"
start_postgres
owner() { hermod workflow status events --output json | sed -n 's/^  "node": "\(n[123]\)".*/\1/p' | grep .; }

before_5() {
    until_true owner
    name OWNER "$(owner)"
}
# The page's `send` has returned while the old owner was dead, so another node has taken over.
before_6() { until_true query_returns "SELECT count(*) FROM events WHERE (data->>'number')::int > 10" 10; }
before_7() {
    until_true query_returns "SELECT string_agg(data->>'number', ',' ORDER BY (data->>'number')::int) FROM events" "$(seq -s , 20)"
}
