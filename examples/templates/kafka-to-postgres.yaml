# Writes every record of a Kafka topic to a PostgreSQL table, starting with the oldest. Edit `brokers`, and set SHOP_DB.
edition: 3
id: kafka-to-postgres
name: Kafka to PostgreSQL
# A target that goes back in time gets these messages again.
keep: { for: 24h, bytes: 1GiB }
source:
  type: kafka
  brokers: [localhost:9092]
  topics: [orders]
sink:
  type: postgres
  connection_string: "${env:SHOP_DB}"
  table: orders
