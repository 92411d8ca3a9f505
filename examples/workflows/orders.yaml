# Syncs each request posted to /api/webhooks/orders to disk before responding, then appends it to data/orders.ndjson.
workflow:
  id: orders
  name: Orders to a file
  acknowledge: durable
  nodes:
    - { id: in, type: source, ref_id: orders-webhook }
    - { id: out, type: sink, ref_id: orders-file }
  edges:
    - { id: in-out, source_id: in, target_id: out }
sources:
  - id: orders-webhook
    name: Orders
    type: webhook
    config:
      path: orders
sinks:
  - id: orders-file
    name: Orders file
    type: file
    config:
      filename: data/orders.ndjson
