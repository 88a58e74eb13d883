"""Each case uses sockets as a client and a server would, and prints what it has seen. The argument names the case.

The server listens at the address in the second argument. If that is not on the loopback, clients are bound to it
first, which makes their connections lead through the bench.
"""

import errno
import os
import select
import socket
import sys
import time
from collections.abc import Callable

ADDRESS = sys.argv[2]
SOURCE = None if ADDRESS.startswith("127.") else (ADDRESS, 0)


def say(what: str, action: Callable[[], object]) -> None:
    try:
        print(what, action())
    except OSError as error:
        print(what, errno.errorcode.get(error.errno or 0, error))


def pair() -> tuple[socket.socket, socket.socket]:
    with socket.create_server((ADDRESS, 0)) as listener:
        client = socket.create_connection(listener.getsockname(), source_address=SOURCE)
        return client, listener.accept()[0]


def unused_place() -> tuple[str, int]:
    with socket.create_server((ADDRESS, 0)) as listener:
        place: tuple[str, int] = listener.getsockname()
    return place


def settle() -> None:
    time.sleep(0.05)


def addresses() -> None:
    client, server = pair()
    print(client.getsockname() == server.getpeername(), client.getpeername() == server.getsockname())
    print(client.getpeername()[0] == ADDRESS, socket.socket(fileno=os.dup(server.fileno())).family.name)
    say("unconnected", socket.socket().getpeername)
    say("unconnected", lambda: socket.socket().recv(1))
    say("foreign", lambda: socket.socket().bind(("192.0.2.1", 0)))
    say("connected", lambda: client.connect(client.getpeername()))
    with socket.create_server((ADDRESS, 0)) as listener:
        say("taken", lambda: socket.socket().bind(listener.getsockname()))
    client.send(b"ab")
    print(server.recvfrom(1), server.recvmsg(1))


def options() -> None:
    with socket.create_server((ADDRESS, 0)) as listener:
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 15)
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 10_000)
        with socket.create_connection(listener.getsockname(), source_address=SOURCE):
            server, _ = listener.accept()
    print([server.getsockopt(socket.IPPROTO_TCP, name) for name in (socket.TCP_NODELAY, socket.TCP_KEEPIDLE)])
    names = (socket.SO_KEEPALIVE, socket.SO_SNDBUF, socket.SO_TYPE, socket.SO_PROTOCOL, socket.SO_ERROR)
    print([server.getsockopt(socket.SOL_SOCKET, name) for name in names])


def refused() -> None:
    say("blocking", lambda: socket.create_connection(unused_place(), source_address=SOURCE))
    client = socket.socket()
    client.setblocking(False)
    print(errno.errorcode[client.connect_ex(unused_place())])
    select.select([], [client], [])
    print([client.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) for _ in range(2)])
    say("peer", client.getpeername)


def half_closed() -> None:
    client, server = pair()
    client.sendall(b"question")
    client.shutdown(socket.SHUT_WR)
    print(server.recv(100), server.recv(100))
    server.sendall(b"answer")
    server.close()
    print(client.recv(100), client.recv(100))


def closed_unread() -> None:
    client, server = pair()
    client.send(b"unread")
    settle()
    server.close()
    say("read", lambda: client.recv(1))
    say("read", lambda: client.recv(1))
    say("write", lambda: client.send(b"x"))


def written_after_reset() -> None:
    client, server = pair()
    client.send(b"unread")
    settle()
    server.close()
    settle()
    say("write", lambda: client.send(b"x"))
    say("write", lambda: client.send(b"x"))


def written_after_close() -> None:
    client, server = pair()
    server.close()
    say("read", lambda: client.recv(1))
    say("write", lambda: client.send(b"x"))
    settle()
    say("write", lambda: client.send(b"x"))


def large() -> None:
    client, server = pair()
    if not os.fork():
        client.sendall(bytes(8_000_000))
        os._exit(0)
    client.close()
    print(sum(map(len, iter(lambda: server.recv(50_000), b""))))


def many() -> None:
    with socket.create_server((ADDRESS, 0), backlog=500) as listener:
        clients = [socket.socket() for _ in range(400)]
        for client in clients:
            client.setblocking(False)
            client.bind(SOURCE or ("", 0))
            client.connect_ex(listener.getsockname())
        print(len({listener.accept()[1] for _ in clients}))


def datagrams() -> None:
    client, server = socket.socket(type=socket.SOCK_DGRAM), socket.socket(type=socket.SOCK_DGRAM)
    server.bind((ADDRESS, 0))
    say("no receiver", lambda: client.send(b"x"))
    say("too long", lambda: client.sendto(bytes(66_000), server.getsockname()))
    for data in (b"", b"ping", bytes(60_000)):
        client.sendmsg([data[:2], data[2:]], [], 0, server.getsockname())
        server.sendto(*server.recvfrom(65_000))
        print(client.recvfrom(65_000) == (data, server.getsockname()))
    client.connect(server.getsockname())
    server.close()
    client.send(b"lost")
    say("closed", lambda: client.recv(1))


globals()[sys.argv[1]]()
