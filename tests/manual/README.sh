before_2() { until_true works; }
# The reader's first terminal has returned to its prompt.
before_3() { wait "$(<node.pid)" || true; }
before_4() { until_true grep book data/orders.ndjson; }
