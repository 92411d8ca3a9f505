# Runs the workflow `orders`, whose sink `crm` gets 500 for its only message.
cat >crm.py <<'PYTHON'
from http.server import BaseHTTPRequestHandler, HTTPServer

class Failing(BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_error(500)

HTTPServer(("127.0.0.1", 9000), Failing).serve_forever()
PYTHON
python3 crm.py 2>crm.log &
until_true curl -s 127.0.0.1:9000

cat >orders.yaml <<'YAML'
workflow:
  id: orders
  nodes:
    - { id: in, type: source, ref_id: hook }
    - { id: crm, type: sink, ref_id: crm }
  edges:
    - { id: a, source_id: in, target_id: crm }
sources:
  - { id: hook, type: webhook, config: { path: orders } }
sinks:
  - { id: crm, type: http, config: { url: "http://127.0.0.1:9000/" } }
YAML
hermod --mode=standalone
administrator
hermod login --user admin >/dev/null
hermod workflow create -f orders.yaml --start
until_true curl -sf -d '{}' localhost:8080/api/webhooks/orders

is_blocked() { [[ "$(hermod workflow status orders)" == *"unblock orders crm"* ]]; }
until_true is_blocked
