"""Servers of RedisRaft. The first argument of the script is the path of redisraft.so."""

import subprocess
import sys
from pathlib import Path

from harness import HOST, Server, free_port, until


class RedisRaft(Server):
    def __init__(self, folder):
        if len(sys.argv) != 2:
            sys.exit(f"usage: {sys.argv[0]} PATH/redisraft.so")
        self.port = free_port()
        self.endpoint = f"{HOST}:{self.port}"
        module = "--loadmodule", Path(sys.argv[1]).resolve(), "--raft.addr", self.endpoint
        super().__init__(folder, "redis-server", "--bind", HOST, "--port", self.port, *module)

    def start(self, *wrapper):
        super().start(*wrapper)
        until(lambda: self.status("state") in ("uninitialized", "up"))
        return self

    def ask(self, *words):
        command = ["timeout", "2", "redis-cli", "-h", HOST, "-p", str(self.port), *words]
        return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True).stdout.strip()

    def status(self, name):
        return self.ask("INFO", "raft").partition(f"raft_{name}:")[2].partition("\n")[0]
