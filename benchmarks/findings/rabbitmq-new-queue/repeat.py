"""A new quorum queue of RabbitMQ loses its confirmed messages in a kill. It needs the package pika.

With `--control`, the kill comes three seconds later, and nothing is lost.
"""

import sys
import time
from contextlib import suppress

import pika
from harness import HOST, Server, free_port, repeat, until

PORT = free_port()


def connect():
    with suppress(pika.exceptions.AMQPError):
        return pika.BlockingConnection(pika.ConnectionParameters(HOST, PORT)).channel()


def steps(folder):
    (folder / "plugins").write_text("[].")
    environment = {
        "HOME": folder,
        "ERL_EPMD_ADDRESS": HOST,
        "ERL_EPMD_PORT": free_port(),
        "RABBITMQ_NODENAME": "test@localhost",
        "RABBITMQ_NODE_IP_ADDRESS": HOST,
        "RABBITMQ_NODE_PORT": PORT,
        "RABBITMQ_DIST_PORT": free_port(),
        "RABBITMQ_MNESIA_BASE": folder / "rabbitmq",
        "RABBITMQ_LOGS": "-",
        "RABBITMQ_LOG_BASE": folder,
        "RABBITMQ_ENABLED_PLUGINS_FILE": folder / "plugins",
        "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "+S 1:1 +sbwt none -kernel inet_dist_use_interface {127,0,0,1}",
    }
    environment = {name: str(value) for name, value in environment.items()}
    Server(folder / "epmd", "epmd", environment=environment).start()
    server = Server(folder / "rabbitmq", "rabbitmq-server", environment=environment).start()
    channel = until(connect)
    time.sleep(3)  # The files of the node's own start are not at stake.
    channel.confirm_delivery()
    channel.queue_declare("queue", durable=True, arguments={"x-queue-type": "quorum"})
    for _ in range(5):
        channel.basic_publish("", "queue", b"message", pika.BasicProperties(delivery_mode=2))
    print("5 messages are confirmed")
    time.sleep(3 if "--control" in sys.argv else 0)
    server.kill()
    server.start()
    channel = until(connect)
    time.sleep(10)
    print("messages after the restart:", left := channel.queue_declare("queue", passive=True).method.message_count)
    print(*[line for line in server.log.read_text().splitlines() if "name_not_registered" in line][-1:])
    return left < 5


repeat(steps, "rabbitmq-server", "epmd")
