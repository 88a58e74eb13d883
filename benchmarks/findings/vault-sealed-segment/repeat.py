"""With raft_wal, Vault can never write again after a kill at the moment when a segment of its log is full."""

import http.client
import json
import subprocess
from contextlib import closing

from harness import HOST, Server, free_port, killed_before, repeat, until, within

PORT = free_port()


def put(path, body, token=""):
    """The answer, or None for an error."""
    with closing(http.client.HTTPConnection(HOST, PORT, timeout=60)) as link:
        link.request("PUT", f"/v1/{path}", json.dumps(body), {"X-Vault-Token": token})
        response = link.getresponse()
        return json.loads(response.read() or '{"ok": true}') if response.status < 300 else None


def steps(folder):
    settings = {
        "storage": {"raft": {"path": ".", "raft_wal": "true", "performance_multiplier": 1}},
        "listener": {"tcp": {"address": f"{HOST}:{PORT}", "cluster_address": f"{HOST}:{(peers := free_port())}"}},
        "api_addr": f"http://{HOST}:{PORT}",
        "cluster_addr": f"https://{HOST}:{peers}",
        "disable_mlock": True,
    }
    settings["listener"]["tcp"]["tls_disable"] = True
    (folder / "vault.json").write_text(json.dumps(settings))
    server = Server(folder / "data", "vault", "server", f"-config={folder}/vault.json").start()
    keys = until(lambda: put("sys/init", {"secret_shares": 1, "secret_threshold": 1}))

    def unseal_and_write():
        return put("sys/unseal", {"key": keys["keys"][0]}) and write("small")

    def write(value):
        return put("cubbyhole/key", {"value": value}, keys["root_token"])

    until(unseal_and_write)
    # The log writes to this file when it begins its next segment.
    [metadata] = server.folder.rglob("wal-meta.db")
    with subprocess.Popen([*killed_before("pwrite64", metadata), "-q", "-p", str(server.process.pid)]):
        until(lambda: server.has_ended() or not write("." * 900_000))
    for restart in (1, 2):
        server.kill()
        server.start()
        print(f"a write succeeds within 20 s after restart {restart}:", works := bool(within(20, unseal_and_write)))
    print(*[line for line in server.log.read_text().splitlines() if "segment is sealed" in line][-1:])
    return not works


repeat(steps, "vault", "strace")
