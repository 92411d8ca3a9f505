"""Scenarios for the files in `examples/`, which find their file as `workflow.yaml`."""

import hmac
import re
from collections.abc import Callable

from observations import parse
from processes import Node, wait_for
from samples import ORDERS, ORDERS_CSV, SHOP
from sandbox import Sandbox

SECRET = "whsec_bWFkZS11cCBzZWNyZXQgb2YgdGhlIGNvcnB1cw=="
SECRET_VARIABLES = "ACME_SECRET ALERTS_TOKEN GLOBEX_SECRET ORDERS_SECRET ORDERS_TOKEN RISK_TOKEN SEARCH_KEY SHOP_TOKEN"

CHANGES = """
INSERT INTO orders (id, customer, status, total) VALUES (3, 1, 'open', 0.10);
UPDATE orders SET status = 'paid' WHERE id = 3;
DELETE FROM orders WHERE id = 3;
"""


def post_orders(box: Sandbox, node: Node, webhook: str = "orders") -> None:
    box.observe("responses", [node.post(webhook, order) for order in ORDERS])


def finite(box: Sandbox) -> None:
    box.command("run", "run workflow.yaml")


def webhook_to_file(box: Sandbox) -> None:
    with box.running() as node:
        post_orders(box, node)
        box.observe("repeats", [node.post("orders", '{"id":9}', {"Idempotency-Key": "k"}) for _ in range(2)])
        box.observe("not JSON", node.post("orders", "plain text"))
        box.observe("unknown path", node.post("other", "{}"))
        box.wait_for_lines("data/orders.ndjson", 5)
    box.observe_file("data/orders.ndjson")


def csv_to_postgres(box: Sandbox) -> None:
    target = box.database("ORDERS_DB")
    box.write("orders.csv", ORDERS_CSV)
    box.command("run", "run workflow.yaml")
    box.command("run again", "run workflow.yaml")
    box.observe_postgres("target", target)


def database_to_database(box: Sandbox) -> None:
    shop = box.database("SHOP_DB", SHOP)
    target = box.database("WAREHOUSE_DB")
    with box.running():
        target.wait_for_rows("orders", 2)
        shop.wait_for_capture()
        shop.sql(CHANGES + "UPDATE orders SET id = 7 WHERE id = 2")
        target.wait_for_rows("orders", 1, "id = 7")
        box.observe_postgres("target", target)

        box.command("verify equal", "verify workflow.yaml --data-dir data")
        target.sql("UPDATE orders SET total = 1 WHERE id = 1; DELETE FROM orders WHERE id = 7")
        box.command("verify different", "verify workflow.yaml --data-dir data --table orders")
        box.command("verify unknown table", "verify workflow.yaml --data-dir data --table absent")
        box.command("repair", "verify workflow.yaml --data-dir data --table orders --repair")
    box.observe_postgres("repaired target", target)


def database_to_files(box: Sandbox) -> None:
    shop = box.database("SHOP_DB", SHOP + "TRUNCATE orders")
    with box.running():
        box.wait_for_lines("changes/shop.ndjson", 2)
        shop.wait_for_capture()
        shop.sql(CHANGES)
        wait_for("the delete", lambda: '"delete"' in box.lines("changes/shop.ndjson")[-1])
    box.observe_file("changes/shop.ndjson")


def database_to_rest_index(box: Sandbox) -> None:
    shop = box.database("SHOP_DB", "CREATE TABLE products (id text PRIMARY KEY, n int); INSERT INTO products VALUES ('a/b c', 1)")
    with box.running():
        box.wait_for_requests(1)
        shop.sql("UPDATE products SET n = 2; UPDATE products SET id = 'd'; DELETE FROM products")
        box.wait_for_requests(5)
    box.observe_requests()


def database_to_webhook(box: Sandbox) -> None:
    shop = box.database("SHOP_DB", SHOP)
    with box.running():
        shop.wait_for_capture()
        shop.sql(CHANGES)
        box.wait_for_requests(3)
    box.observe_requests()


def paid_order_to_slack(box: Sandbox) -> None:
    shop = box.database("SHOP_DB", SHOP + "ALTER TABLE orders REPLICA IDENTITY FULL")
    box.environment["SLACK_WEBHOOK_URL"] = f"{box.service.url}/slack"
    with box.running():
        shop.wait_for_capture()
        shop.sql("UPDATE orders SET total = 5; UPDATE orders SET status = 'paid' WHERE id = 2")
        box.wait_for_requests(1)
    box.observe_requests()


def enrich_with_post(box: Sandbox) -> None:
    box.service.answer = lambda _: (200, {"score": 7})
    with box.running() as node:
        box.observe("response", node.post("orders", ORDERS[0]))
        wait_for("the output", node.stdout.read_text)
    box.observe_requests()


def generator_to_browser(box: Sandbox) -> None:
    path = "/streams/sse?stream=numbers"
    with box.running() as node:
        wait_for("the stream", lambda: node.request(path).status == 200)
        with node.request(path) as stream:
            event = next(line for line in stream if line.startswith(b"data: "))
        box.observe("event", dict.fromkeys(parse(event.decode().removeprefix("data: ")), "<varies>"))


def http_to_postgres(box: Sandbox) -> None:
    target = box.database("ORDERS_DB")
    first = {"data": [{"id": 1, "updated_at": "2026-01-01T10:00:00Z", "total": 1.5}], "next_cursor": "p2"}
    last = {"data": [{"id": 2, "updated_at": "2026-01-02T10:00:00Z", "total": None}], "next_cursor": None}
    box.service.answer = lambda path: (200, last if "cursor=p2" in path else first)
    with box.running():
        target.wait_for_rows("orders", 2)
    box.observe("first poll", box.service.requests[:2])
    box.observe_postgres("target", target)


def signed_webhooks(box: Sandbox) -> None:
    with box.running() as node:
        post_orders(box, node, "events")
        box.wait_for_requests(2)
    box.observe_requests()


def webhook_route(box: Sandbox) -> None:
    with box.running() as node:
        box.observe("unsigned", node.post("orders", ORDERS[0]))
        box.observe("secret as a token", node.post("orders", ORDERS[1], {"Authorization": f"Bearer {SECRET}"}))
        for index, order in enumerate(ORDERS):
            signature = hmac.new(SECRET.encode(), order.encode(), "sha256").hexdigest()
            box.observe(f"signed {index}", node.post("orders", order, {"X-Webhook-Signature": signature}))
        box.wait_for_requests(1)
        box.wait_for_lines("orders.ndjson", 2)
    box.observe_requests()
    box.observe_file("orders.ndjson")


def webhook_to_columns(box: Sandbox) -> None:
    # Only edition 2 creates the table.
    target = box.database("SHOP_DB", "" if box.edition else "CREATE TABLE orders (id int PRIMARY KEY, total numeric, customer jsonb)")
    with box.running() as node:
        # The first message decides the columns, however the rest are batched.
        node.post("orders", ORDERS[0])
        target.wait_for_rows("orders", 1)
        post_orders(box, node)
        target.wait_for_rows("orders", 3)
    box.observe_postgres("target", target)


def webhook_with_fallback(box: Sandbox) -> None:
    box.environment["WAREHOUSE"] = "postgres://nobody@127.0.0.1:1/down"
    with box.running() as node:
        post_orders(box, node)
        box.wait_for_lines("orders-aside.ndjson", 3)
    box.observe_file("orders-aside.ndjson")


def dead_letter_sink(box: Sandbox) -> None:
    target = box.database("SHOP_DB", "CREATE TABLE orders (id text PRIMARY KEY, data jsonb CHECK (data->>'id' <> '2'))")
    with box.running() as node:
        post_orders(box, node)
        target.wait_for_rows("orders", 2)
        target.wait_for_rows("dead_letters", 1)
    box.observe("orders", target.sql("SELECT data FROM orders ORDER BY data->>'id'").splitlines())
    box.observe("copied dead letters", target.sql("SELECT count(*) FROM dead_letters"))


SCENARIOS: dict[str, Callable[[Sandbox], None]] = {
    "templates/generator-to-stdout.yaml": finite,
    "templates/database-to-database.yaml": database_to_database,
    "templates/csv-to-postgres.yaml": csv_to_postgres,
    "templates/database-to-files.yaml": database_to_files,
    "templates/database-to-rest-index.yaml": database_to_rest_index,
    "templates/database-to-webhook.yaml": database_to_webhook,
    "templates/enrich-with-post.yaml": enrich_with_post,
    "templates/generator-to-browser.yaml": generator_to_browser,
    "templates/http-to-postgres.yaml": http_to_postgres,
    "templates/order-paid-to-slack.yaml": paid_order_to_slack,
    "templates/reliability_recovery_dlq.json": dead_letter_sink,
    "templates/signed-webhooks.yaml": signed_webhooks,
    "templates/starter.yaml": finite,
    "templates/webhook-route.yaml": webhook_route,
    "templates/webhook-to-postgres.yaml": webhook_to_columns,
    "templates/webhook-with-fallback.yaml": webhook_with_fallback,
    "workflows/orders.yaml": webhook_to_file,
}


def install(box: Sandbox, text: str) -> None:
    """Writes an example as `workflow.yaml`, with addresses and paths inside the sandbox."""
    text = re.sub(r"https://(\w+)\.example\.com", rf"{box.service.url}/\1", text).replace("/var/lib/hermod/", "")
    text = re.sub(r"(?m)^id: .*", f"id: {box.unique_id}", text)
    if not box.edition:
        text = re.sub(r'(?m)^\s*"?edition"?: \d+,?$', "", text)
    box.write("workflow.yaml", text)
    box.environment.update(dict.fromkeys(SECRET_VARIABLES.split(), SECRET))
