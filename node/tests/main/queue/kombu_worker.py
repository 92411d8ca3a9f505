"""Takes one message from the queue `orders` through kombu. The arguments are the node's address and the secret."""

import sys
import urllib.parse

import kombu

ADDRESS, SECRET = sys.argv[1:]

broker = f"sqs://any:{urllib.parse.quote(SECRET, safe='')}@{ADDRESS}"
with kombu.Connection(broker, transport_options={"is_secure": False}) as connection:
    queue = connection.SimpleQueue("orders")
    message = queue.get(timeout=60)
    print(message.body if isinstance(message.body, str) else message.body.decode())
    message.ack()
    assert queue.qsize() == 0
