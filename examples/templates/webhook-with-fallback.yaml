# Writes posted orders to PostgreSQL, and fails over to a file while the database is down. Set WAREHOUSE to the
# database's connection string.
workflow:
  id: webhook-with-fallback
  name: Webhook to PostgreSQL with failover
  nodes:
    - { id: in, type: source, ref_id: posted-orders }
    - { id: out, type: sink, ref_id: orders }
  edges:
    - { id: in-out, source_id: in, target_id: out }
sources:
  - id: posted-orders
    name: Posted orders
    type: webhook
    config:
      path: orders
sinks:
  - id: orders
    name: Warehouse with fallback
    type: failover
    config:
      primary_id: warehouse
      fallback_ids: [aside]
  - id: warehouse
    name: Orders table
    type: postgres
    config:
      connection_string: "${env:WAREHOUSE}"
      table: orders
  - id: aside
    name: Fallback file
    type: file
    config:
      filename: orders-aside.ndjson
      format: json
