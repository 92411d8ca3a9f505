KEY='an example key'
sed "s/type: webhook, config: .*/type: graphql, config: { path: orders, api_key: $KEY } }/" examples/workflows/orders.yaml >orders.yaml
hermod run orders.yaml
until_true works
