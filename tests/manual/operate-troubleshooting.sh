# A running node with a logged-in user.
mkdir workflows
cp examples/workflows/orders.yaml workflows/
hermod --mode=standalone --workflows workflows
administrator
"$PROGRAM" login --user admin <<<"$PASSWORD" >/dev/null
