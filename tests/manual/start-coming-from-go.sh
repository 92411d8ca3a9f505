cat >exported.json <<'JSON'
{"workflow": {"name": "orders", "vhost": "default", "tier": "Hot", "nodes": [
    {"id": "n1", "type": "source", "ref_id": "hook", "x": 0, "y": 0}, {"id": "n2", "type": "sink", "ref_id": "archive", "x": 220, "y": 0}],
  "edges": [{"id": "e1", "source_id": "n1", "target_id": "n2"}]},
 "sources": [{"id": "hook", "type": "webhook", "config": {"path": "orders"}}],
 "sinks": [{"id": "archive", "type": "file", "config": {"filename": "orders.ndjson"}}]}
JSON
