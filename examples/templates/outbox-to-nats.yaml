# Publishes the events that an application inserts into its outbox table, one subject per aggregate type. Set SHOP_DB (a server
# with `wal_level = logical`), and create a stream: `nats stream add EVENTS --subjects "outbox.event.>"`.
workflow:
  id: outbox-to-nats
  name: Transactional outbox to NATS
  nodes:
    - { id: in, type: source, ref_id: outbox-rows }
    - { id: route, type: outbox, config: { headers: { type: type } } }
    - { id: out, type: sink, ref_id: events-stream }
  edges:
    - { id: in-route, source_id: in, target_id: route }
    - { id: route-out, source_id: route, target_id: out }
sources:
  - id: outbox-rows
    name: Outbox table
    type: postgres_cdc
    config:
      connection_string: "${env:SHOP_DB}"
      tables: [public.outbox]
sinks:
  - id: events-stream
    name: EVENTS stream
    type: nats
    config:
      url: nats://127.0.0.1:4222
      subject: "{table}"
