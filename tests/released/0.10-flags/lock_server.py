"""A store whose response to `status` shows what it has observed. A monitor drops its first three requests."""

import os
import pwd
import selectors
import socket
import sys

data = {}
to_drop = 3 if sys.argv[1] == "monitor" else 0


def respond(verb, key="", value=""):
    if verb == "status":
        os.close(os.open("lock", os.O_CREAT | os.O_WRONLY))
        return f"leader {os.stat('lock').st_mtime_ns} {pwd.getpwuid(65534).pw_dir}"
    if verb == "get":
        return data.get(key, "none")
    data[key] = value
    return "ok"


listener = socket.create_server(("", 7000))
selector = selectors.DefaultSelector()
selector.register(listener, selectors.EVENT_READ)
while True:
    link = selector.select()[0][0].fileobj
    if link is listener:
        selector.register(listener.accept()[0], selectors.EVENT_READ)
    elif (request := link.recv(100)) and not to_drop:
        link.sendall(f"{respond(*request.decode().split())}\n".encode())
    else:
        to_drop = max(0, to_drop - 1)
        selector.unregister(link)
        link.close()
