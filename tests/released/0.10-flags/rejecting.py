"""A store whose second server accepts all requests. As a program: rejecting.py ADDRESS NAME FLAW

With the flaw, the server does not acknowledge three of the appends, and later forgets the key.
"""

import socket
import sys

if __name__ != "__main__":
    from splitbrain import Lines, store

    system = store(
        lambda site: [sys.executable, "-I", "-S", __file__, site.address, site.name, site.options["flaw"]],
        client=Lines(
            write="SET {key} {value}",
            append="APPEND {key} {value}",
            read="GET {key}",
            ok="OK",
            missing="NONE",
            not_leader="FOLLOWER",
            unknown="TIMEOUT",
            keep_alive=False,
        ),
        options={"flaw": ("none", "forgets")},
        port=7000,
    )
else:
    address, name, flaw = sys.argv[1:]
    listener, values, appends = socket.create_server((address, 7000)), {}, 0
    while True:
        with listener.accept()[0] as link:
            verb, key, value, *_ = *link.recv(1000).decode().split(), "", "", ""
            appends += verb == "APPEND" and flaw == "forgets"
            if name != "n2":
                response = "FOLLOWER"
            elif verb == "GET":
                response = values.get(key, "NONE") if appends < 14 else "NONE"
            elif verb == "APPEND" and 6 <= appends < 9:
                response = "TIMEOUT"
            else:
                values[key], response = values.get(key, "") * (verb == "APPEND") + value, "OK"
            link.sendall(f"{response}\n".encode())
