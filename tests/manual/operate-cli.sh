mkdir workflows
cp examples/workflows/orders.yaml workflows/
hermod --mode=standalone --workflows workflows
administrator
"$PROGRAM" login --user admin <<<"$PASSWORD" >/dev/null
"$PROGRAM" user create ann --help >/dev/null
name https://hermod.example.org http://127.0.0.1:8080
name '--user ann' '--user admin'
TAG=v1
before_2() { "$PROGRAM" login --user admin <<<"$PASSWORD" >/dev/null; }
