# Replicates PostgreSQL tables to MongoDB collections: an initial snapshot, then every change. Set SHOP_DB (a server
# with `wal_level = logical`) and MONGODB_URI.
workflow:
  id: database-to-mongodb
  name: Shop to MongoDB
  nodes:
    - { id: in, type: source, ref_id: shop }
    - { id: out, type: sink, ref_id: documents }
  edges:
    - { id: in-out, source_id: in, target_id: out }
sources:
  - id: shop
    name: Shop changes
    type: postgres_cdc
    config:
      connection_string: "${env:SHOP_DB}"
      tables: [public.orders, public.customers]
sinks:
  - id: documents
    name: Shop collections
    type: mongodb
    config:
      uri: "${env:MONGODB_URI}"
      database: shop
      collection: "{table}"
