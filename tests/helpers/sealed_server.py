"""A durable HTTP store that issues a token once, and must be unsealed with it after each start.

    sealed_server.py ADDRESS PORT [unsealed] [no-root] [forgets] [crashes] [corrupts] [CERTIFICATE.pem]

It leaks the token wherever it can: in its log, its files and its error responses.
"""

import os
import socket
import sys
import threading
import time
from contextlib import suppress

TOKEN = "s." + "".join(chr(ord("g") + 7 * index**2 % 19) + str(index % 10) for index in range(20))
UNSEAL_SECONDS = 1


def save(name, text):
    with open("draft", "w") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())
    os.rename("draft", name)


def respond(method, path, token):
    if path == "/init":
        return 200, TOKEN
    if token != TOKEN:
        return 403, "wrong token"
    if path == "/unseal":
        time.sleep(UNSEAL_SECONDS)
        unsealed.set()
        return 200, "OK"
    if not (unsealed.is_set() or "unsealed" in flags):
        return 503, f"sealed for {token}"
    if path == "/status":
        return 200, "leader"
    _, key, *value = path.split("/")
    with lock:
        if is_restart and "crashes" in flags:
            sys.stderr.write(f"panic: cannot renew {token}\n")
            os._exit(2)
        if method == "PUT":
            save(key, f"{value[0]} by {token}")
            return 200, "OK"
        if not os.path.exists(key) or (is_restart and "forgets" in flags):
            return 404, ""
        with open(key) as file:
            return 200, file.read().split()[-1 if is_restart and "corrupts" in flags else 0]


def serve(connection):
    with suppress(OSError), secure(connection) as link:
        while request := link.recv(10_000).decode():
            sys.stderr.write(f"{request!r}\n")
            method, target, *words = request.split()
            token = words[words.index("Token:") + 1] if "Token:" in words else ""
            status, body = respond(method, target.partition("?")[0], token)
            link.sendall(f"HTTP/1.1 {status} X\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())


def secure(connection):
    if not sys.argv[-1].endswith(".pem"):
        return connection
    import ssl

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(sys.argv[-1])
    return context.wrap_socket(connection, server_side=True)


if __name__ == "__main__":
    _, address, port, *flags = sys.argv
    if "no-root" in flags and os.geteuid() == 0:
        sys.exit("cannot be run as root")
    sys.stderr.write(os.environ.get("DB_PASSWORD", ""))
    unsealed, lock = threading.Event(), threading.Lock()
    is_restart = os.path.exists("started")
    save("started", "")
    listener = socket.create_server((address, int(port)))
    while True:
        threading.Thread(target=serve, args=(listener.accept()[0],)).start()
