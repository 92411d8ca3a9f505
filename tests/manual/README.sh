before_2() { until_true works; }
# The reader's own workflow files, and the password file.
mkdir workflows
sed 's/orders/mine/g; s/type: webhook, config: .*/type: generator, config: { count: 3 } }/' examples/workflows/orders.yaml >my.yaml
cp examples/workflows/orders.yaml workflows/
printf '%s\n' "$PASSWORD" >FILE
# `hermod run` has replaced the node, but creating users needs a node with a metadata store.
before_6() {
    end_node
    rm -rf data
    make run
}
