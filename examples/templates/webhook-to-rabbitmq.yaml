# Publishes requests posted to /api/webhooks/orders to a RabbitMQ queue, which is created if needed. Requires a server
# at `url`. The default user `guest` works only from localhost.
workflow:
  id: webhook-to-rabbitmq
  name: Webhook to RabbitMQ
  nodes:
    - { id: in, type: source, ref_id: posted-orders }
    - { id: out, type: sink, ref_id: orders-queue }
  edges:
    - { id: in-out, source_id: in, target_id: out }
sources:
  - id: posted-orders
    name: Posted orders
    type: webhook
    config:
      path: orders
sinks:
  - id: orders-queue
    name: Orders queue
    type: rabbitmq_queue
    config:
      url: amqp://127.0.0.1:5672
      queue_name: orders
      create: quorum
