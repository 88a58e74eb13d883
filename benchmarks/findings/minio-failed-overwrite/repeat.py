"""In MinIO, an overwrite that fails deletes the old object from other servers. Two such failures lose the object.

The optional argument is the address of the servers. In a container, MinIO does not accept the default, 127.0.0.1.
"""

import shlex
import subprocess
import sys
import time
from pathlib import Path

from harness import HOST, Server, free_port, repeat, until

ADDRESS = sys.argv[1] if sys.argv[1:] else HOST
PORTS = {name: free_port() for name in "abcd"}
LOGIN = {"MINIO_ROOT_USER": "tester", "MINIO_ROOT_PASSWORD": "password"}
SETTINGS = {"MINIO_UPDATE": "off", "MINIO_BROWSER": "off", "MINIO_CI_CD": "on"}  # The last one accepts the root disk.


def ask(at, method, path, body=""):
    """The status, and the body."""
    login = "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", ":".join(LOGIN.values()), "--noproxy", "*"
    request = "-X", method, "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "-d", body, "-w", "%{http_code}"
    url = f"http://{ADDRESS}:{PORTS[at]}/{path}"
    answer = subprocess.getoutput(shlex.join(["curl", "-s", *login, *request, url]))
    return answer[-3:], answer[:-3]


def steps(folder):
    drives = [f"http://{ADDRESS}:{port}{folder / name}" for name, port in PORTS.items()]
    shards = {name: folder / name / "bucket" / "key" / "xl.meta" for name in PORTS}
    servers = {}
    for name, port in PORTS.items():
        command = "minio", "server", "--address", f"{ADDRESS}:{port}", "--certs-dir", folder / "certs", *drives
        servers[name] = Server(folder / name, *command, environment=LOGIN | SETTINGS).start()
    until(lambda: all(ask(name, "GET", "")[0] == "200" for name in PORTS))
    ask("a", "PUT", "bucket")
    until(lambda: ask("a", "PUT", "bucket/key", "old")[0] == "200" and all(map(Path.exists, shards.values())))
    print("the object is stored on all four drives")
    for failing in ("ab", "cd"):
        tracers = [failing_renames(servers[name], shards[name]) for name in failing]
        time.sleep(2)
        status, _ = ask(failing[0], "PUT", "bucket/key", "new")
        left = [name for name in PORTS if shards[name].exists()]
        print(f"an overwrite fails at the drives {[*failing]}, with {status}; the object is left on {left}")
        for tracer in tracers:
            tracer.terminate()
            tracer.wait()
    print("GET, while all drives work:", *(answer := ask("a", "GET", "bucket/key")))
    return "NoSuchKey" in answer[1]


def failing_renames(server, path):
    """A server cannot replace this file, for as long as the returned process runs."""
    failure = "-P", path, "--trace=renameat", "--inject=renameat:error=EIO"
    return subprocess.Popen(["strace", "-qf", "-o", "/dev/null", *failure, "-p", str(server.process.pid)])


repeat(steps, "minio", "curl", "strace")
