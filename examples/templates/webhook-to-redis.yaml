# Appends requests posted to /api/webhooks/orders to a Redis stream, deduplicated by Idempotency-Key. Set
# REDIS_PASSWORD.
workflow:
  id: webhook-to-redis
  name: Webhook to a Redis stream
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
    name: Orders stream
    type: redis
    config:
      addr: redis.example.com:6379
      password: "${env:REDIS_PASSWORD}"
      stream: orders
