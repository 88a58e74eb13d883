"""Declares retry_server.py with its client library, as a program and as a class."""

from retry_clerk import ask

from splitbrain import Process, store

PROGRAM = Process(
    command="python3 {here}/retry_clerk.py {endpoint}",
    write="put {key} {value}",
    append="append {key} {value}",
    read="get {key}",
)


class Client:
    def __init__(self, site):
        self.endpoint = site.endpoint

    def read(self, key):
        return ask(self.endpoint, f"get {key}")

    def write(self, key, value):
        ask(self.endpoint, f"put {key} {value}")

    def append(self, key, value):
        ask(self.endpoint, f"append {key} {value}")


def declare(mishap, client):
    command = "python3 {here}/retry_server.py {address} {port} " + mishap
    return store(command, client=client, port=7000, servers=1, durable=False)


reset = declare("reset", PROGRAM)
close = declare("close", PROGRAM)
ignore = declare("ignore", Client)
