before_2() { until_true works; }
# Extracts the workflow file shown on the page.
before_4() { awk '/^```/ { shown = /yaml/; next } shown' "$ROOT/docs/start/first-workflow.md" >my.yaml; }
before_6() {
    # Check that large orders are flagged as described. The page's own order may have arrived before the new version started.
    until_true sh -c "curl -s localhost:8080/api/webhooks/orders -d '{\"total\":1300}'; grep large.:true data/orders.ndjson"
}
# The dead letter that the page shows must come from the page's own order.
before_7() { until_true sh -c '"$PROGRAM" dlq show 0 | grep unknown'; }
