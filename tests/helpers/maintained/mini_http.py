"""A minimal HTTP/1.1 server and client. Importing `http.server` would slow down every restart."""

import socket
import socketserver


def encode(first_line, body):
    return f"{first_line}\r\nContent-Length: {len(body.encode())}\r\n\r\n{body}".encode()


def receive(stream):
    """Return the words of a message's first line, and its body. Raise ConnectionError if it is incomplete."""
    words, length = stream.readline().decode().split(), 0
    while (line := stream.readline()) != b"\r\n":
        if not line.endswith(b"\n"):
            raise ConnectionError("incomplete headers")
        if line.lower().startswith(b"content-length:"):
            length = int(line.partition(b":")[2])
    body = stream.read(length)
    if len(body) < length:
        raise ConnectionError("incomplete body")
    return words, body.decode()


def address(endpoint):
    host, port = endpoint.split(":")
    return host, int(port)


def post(endpoint, path, body):
    """Return the response's status, or None after a network error or a timeout."""
    try:
        with socket.socket() as connection, connection.makefile("rb") as stream:
            connection.settimeout(1)
            connection.connect(address(endpoint))
            connection.sendall(encode(f"POST {path} HTTP/1.1\r\nHost: {endpoint}", body))
            words, _ = receive(stream)
            return int(words[1])
    except OSError:
        return None


def serve(endpoint, respond):
    """Serve each connection in its own thread. `respond(method, path, body)` returns a status and a body."""

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            try:
                while True:
                    (method, path, _), body = receive(self.rfile)
                    status, text = respond(method, path, body)
                    self.wfile.write(encode(f"HTTP/1.1 {status} ", text))
            except ConnectionError, TimeoutError:
                pass  # the client has disconnected

    class Server(socketserver.ThreadingTCPServer):
        allow_reuse_address = daemon_threads = True
        request_queue_size = 128

    Server(address(endpoint), Handler).serve_forever()
