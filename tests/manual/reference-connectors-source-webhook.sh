cp examples/workflows/orders.yaml .
hermod run orders.yaml
until_true works
