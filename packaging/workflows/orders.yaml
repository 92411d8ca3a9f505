# Responds to each request posted to /api/webhooks/orders once a majority of the nodes has synced it, then prints it.
workflow:
  id: orders
  name: Orders
  acknowledge: durable
  buffer: { type: cluster }
  nodes:
    - { id: in, type: source, ref_id: orders-webhook }
    - { id: out, type: sink, ref_id: orders-stdout }
  edges:
    - { id: in-out, source_id: in, target_id: out }
sources:
  - { id: orders-webhook, type: webhook, config: { path: orders } }
sinks:
  - { id: orders-stdout, type: stdout, config: {} }
