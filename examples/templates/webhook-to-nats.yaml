# Publishes requests posted to /api/webhooks/orders to NATS JetStream, deduplicated by message ID. Requires a server at
# `url` and a stream for `orders.new`: `nats stream add ORDERS --subjects "orders.>"`.
workflow:
  id: webhook-to-nats
  name: Webhook to NATS JetStream
  nodes:
    - { id: in, type: source, ref_id: posted-orders }
    - { id: out, type: sink, ref_id: orders-stream }
  edges:
    - { id: in-out, source_id: in, target_id: out }
sources:
  - id: posted-orders
    name: Posted orders
    type: webhook
    config:
      path: orders
sinks:
  - id: orders-stream
    name: ORDERS stream
    type: nats
    config:
      url: nats://127.0.0.1:4222
      subject: orders.new
