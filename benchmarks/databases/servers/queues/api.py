"""`api.py LIBRARY` submits a job for each request `POST /NUMBER`."""

import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from importlib import import_module

library = import_module(f"with_{sys.argv[1]}")


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        library.submit(int(self.path[1:]))
        self.send_response(200)
        self.end_headers()


HTTPServer(("", 8000), Handler).serve_forever()
