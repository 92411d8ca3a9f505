# Writes every record of a Kafka topic to a PostgreSQL table, starting with the oldest. Edit `brokers`, and set SHOP_DB.
workflow:
  id: kafka-to-postgres
  name: Kafka to PostgreSQL
  nodes:
    - { id: in, type: source, ref_id: orders-topic }
    - { id: out, type: sink, ref_id: orders-table }
  edges:
    - { id: in-out, source_id: in, target_id: out }
sources:
  - id: orders-topic
    name: Orders topic
    type: kafka
    config:
      brokers: [localhost:9092]
      topics: [orders]
sinks:
  - id: orders-table
    name: Orders table
    type: postgres
    config:
      connection_string: "${env:SHOP_DB}"
      table: orders
