# Streams a snapshot of a PostgreSQL table, then every change, to a Kafka topic with exactly-once delivery. Set SHOP_DB
# (a server with `wal_level = logical`), and create the topic with `kafka-topics.sh --create --topic orders`.
workflow:
  id: database-to-kafka
  name: Orders to Kafka
  nodes:
    - { id: in, type: source, ref_id: all-orders }
    - { id: out, type: sink, ref_id: orders-topic }
  edges:
    - { id: in-out, source_id: in, target_id: out }
sources:
  - id: all-orders
    name: Order changes
    type: postgres_cdc
    config:
      connection_string: "${env:SHOP_DB}"
      tables: [public.orders]
sinks:
  - id: orders-topic
    name: Orders topic
    type: kafka
    config:
      brokers: [localhost:9092]
      topic: orders
      format: json
