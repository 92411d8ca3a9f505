# Replicates a PostgreSQL table to an Elasticsearch or OpenSearch index: an initial snapshot, then every change. Set
# SHOP_DB (a server with `wal_level = logical`) and SEARCH_KEY.
workflow:
  id: database-to-search
  name: Products to a search index
  nodes:
    - { id: in, type: source, ref_id: products }
    - { id: out, type: sink, ref_id: products-index }
  edges:
    - { id: in-out, source_id: in, target_id: out }
sources:
  - id: products
    name: Product changes
    type: postgres_cdc
    config:
      connection_string: "${env:SHOP_DB}"
      tables: [public.products]
sinks:
  - id: products-index
    name: Products index
    type: elasticsearch
    config:
      url: https://search.example.com:9200
      index: products
      api_key: "${env:SEARCH_KEY}"
