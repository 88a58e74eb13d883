"""Each case uses sockets as a client and a server would, and prints what it has seen. The argument names the case.

The server listens at the address in the second argument.
"""

import errno
import fcntl
import os
import select
import signal
import socket
import struct
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from functools import partial
from itertools import product

ADDRESS = sys.argv[2]
TCP, SOCKET = socket.IPPROTO_TCP, socket.SOL_SOCKET


def say(what: str, action: Callable[[], object]) -> None:
    try:
        print(what, action())
    except OSError as error:
        print(what, errno.errorcode.get(error.errno or 0, error))


def pair() -> tuple[socket.socket, socket.socket]:
    with socket.create_server((ADDRESS, 0)) as listener:
        client = socket.create_connection(listener.getsockname())
        return client, listener.accept()[0]


def unused_place() -> tuple[str, int]:
    with socket.create_server((ADDRESS, 0)) as listener:
        place: tuple[str, int] = listener.getsockname()
    return place


def settle() -> None:
    time.sleep(0.05)


def later(*steps: Callable[[], object]) -> None:
    """Take the steps in another thread, with a pause before each."""
    threading.Thread(target=lambda: [(settle(), step()) for step in steps]).start()  # type: ignore[func-returns-value]


def events(end: socket.socket) -> list[str]:
    with select.epoll() as poll:
        poll.register(end, select.EPOLLIN | select.EPOLLOUT | select.EPOLLRDHUP)
        found = sum(mask for _, mask in poll.poll(0))
    return [name for name in ("IN", "OUT", "RDHUP", "HUP", "ERR") if found & getattr(select, "EPOLL" + name)]


def state(end: socket.socket) -> int:
    return end.getsockopt(TCP, socket.TCP_INFO, 8)[0]


def bound(place: tuple[str, int], *options: int) -> socket.socket:
    end = socket.socket()
    for option in options:
        end.setsockopt(SOCKET, option, 1)
    end.bind(place)
    return end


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
        with socket.create_connection(listener.getsockname()):
            server, _ = listener.accept()
    print([server.getsockopt(socket.IPPROTO_TCP, name) for name in (socket.TCP_NODELAY, socket.TCP_KEEPIDLE)])
    names = (socket.SO_KEEPALIVE, socket.SO_SNDBUF, socket.SO_TYPE, socket.SO_PROTOCOL, socket.SO_ERROR)
    print([server.getsockopt(socket.SOL_SOCKET, name) for name in names])


def refused() -> None:
    say("blocking", lambda: socket.create_connection(unused_place()))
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
    print(events(client))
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


def datagrams_to_any_address() -> None:
    client, server = socket.socket(type=socket.SOCK_DGRAM), socket.socket(type=socket.SOCK_DGRAM)
    server.bind(("", 0))
    for address in ("127.0.0.1", ADDRESS):
        client.sendto(b"x", (address, server.getsockname()[1]))
        print(server.getsockname()[0], server.recvfrom(1)[1][0] == address)


def wrong_options() -> None:
    end = socket.socket()
    for name, value in ((socket.TCP_KEEPIDLE, 0), (socket.TCP_KEEPCNT, 128), (socket.TCP_USER_TIMEOUT, -1)):
        say("range", partial(end.setsockopt, TCP, name, value))
    say("short", lambda: end.setsockopt(SOCKET, socket.SO_KEEPALIVE, b"x"))
    end.setsockopt(SOCKET, socket.SO_REUSEADDR, 7)
    print(end.getsockopt(SOCKET, socket.SO_REUSEADDR), end.getsockopt(SOCKET, socket.SO_RCVLOWAT))


def connected_after_refusal() -> None:
    client, place = socket.socket(), unused_place()
    client.setsockopt(TCP, socket.TCP_KEEPIDLE, 15)
    for _ in range(2):
        say("connect", lambda: client.connect(place))
    say("write", lambda: client.send(b"x"))
    with socket.create_server(place) as listener:
        say("connect", lambda: client.connect(place))
        client.send(b"x")
        print(listener.accept()[0].recv(1), client.getsockopt(TCP, socket.TCP_KEEPIDLE), client.get_inheritable())


def connected_without_blocking() -> None:
    client, place, poll = socket.socket(), unused_place(), select.epoll()
    client.setblocking(False)
    poll.register(client, select.EPOLLOUT)
    say("connect", lambda: client.connect(place))
    settle()
    print(events(client))
    say("connect", lambda: client.connect(place))
    with socket.create_server(place):
        for _ in range(3):
            say("connect", lambda: client.connect(place))
            print(poll.poll() == [(client.fileno(), select.EPOLLOUT)])


def sent_with_address() -> None:
    client, server = pair()
    print(client.sendto(b"a", unused_place()), client.sendmsg([b"b"], [], 0, unused_place()))
    print(client.sendto(bytes(10_000), unused_place()), len(server.recv(10_002, socket.MSG_WAITALL)))


def sent_without_connection() -> None:
    signal.signal(signal.SIGPIPE, lambda *_: print("signal"))
    say("write", lambda: socket.socket().send(b"x", socket.MSG_NOSIGNAL))
    say("write", lambda: socket.socket().send(b"x"))
    say("shutdown", lambda: socket.socket().shutdown(socket.SHUT_WR))


def fast_open() -> None:
    with socket.create_server((ADDRESS, 0)) as listener, socket.socket() as client:
        print(client.sendto(b"ab", socket.MSG_FASTOPEN, listener.getsockname()), listener.accept()[0].recv(2))
    say("refused", lambda: socket.socket().sendto(b"ab", socket.MSG_FASTOPEN, unused_place()))


def wait_for_all() -> None:
    for client, server in (pair(), socket.socketpair()):
        client.sendall(b"a")
        peek = partial(server.recv, 2, socket.MSG_WAITALL | socket.MSG_PEEK)
        # On a Unix socket a peek takes what has arrived, so it must not race with the sender. TCP waits for both bytes.
        peeked = peek() if server.family == socket.AF_UNIX else None
        later(*(partial(client.sendall, data) for data in (b"b", b"c", bytes(300_000), b"d")), client.close)
        print(peeked or peek(), server.recvmsg(3, 100, socket.MSG_WAITALL)[0])
        print(len(server.recv(299_999, socket.MSG_WAITALL)), server.recv(9, socket.MSG_WAITALL))


def wait_for_all_until_timeout() -> None:
    client, server = pair()
    server.setsockopt(SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", 0, 50_000))
    say("nothing", lambda: server.recv(2, socket.MSG_WAITALL))
    client.send(b"a")
    print(server.recv(2, socket.MSG_WAITALL | socket.MSG_PEEK), server.recv(2, socket.MSG_WAITALL))


def low_water() -> None:
    client, server = pair()
    server.setsockopt(SOCKET, socket.SO_RCVLOWAT, 3)
    client.send(b"ab")
    settle()
    print(events(server))
    client.send(b"c")
    select.select([server], [], [])
    print(server.recv(9))
    later(lambda: client.send(b"d"), client.close)
    print(server.recv(9))


def states() -> None:
    client, server = pair()
    print(state(socket.socket()), state(socket.create_server((ADDRESS, 0))), state(client), state(server))
    client.shutdown(socket.SHUT_WR)
    settle()
    print(state(client), state(server), events(client), events(server))


def reading_shut_down() -> None:
    client, server = pair()
    client.shutdown(socket.SHUT_RD)
    print(client.recv(1))
    server.send(b"a")
    settle()
    print(client.send(b"b"), server.recv(1))


def listener_shut_down() -> None:
    listener = socket.create_server((ADDRESS, 0))
    place = listener.getsockname()
    later(lambda: listener.shutdown(socket.SHUT_RD))
    for _ in range(2):
        say("accept", listener.accept)
    say("connect", lambda: socket.create_connection(place))


def closed_with_reset() -> None:
    client, server = pair()
    server.setsockopt(SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    server.close()
    settle()
    print(events(client), state(client))
    say("read", lambda: client.recv(1))
    print(events(client))
    say("peer", client.getpeername)


def port_of_closed_connection() -> None:
    for options in ((), (socket.SO_REUSEADDR,)):
        for closes_first in ("server", "client"):
            with bound((ADDRESS, 0), *options) as listener:
                listener.listen()
                place = listener.getsockname()
                ends = [socket.create_connection(place), listener.accept()[0]]
            for end in ends[:: 1 if closes_first == "client" else -1]:
                end.close()
                settle()
            for again in ((), (socket.SO_REUSEADDR,)):
                say(f"{options} {closes_first} {again}", lambda: bound(place, *again).close())  # noqa: B023


def shared_port() -> None:
    kinds = ((), (socket.SO_REUSEADDR,), (socket.SO_REUSEPORT,))
    for first, second, address, listens in product(kinds, kinds, (ADDRESS, "", "127.0.0.2"), (False, True)):
        with bound((ADDRESS, 0), *first) as other:
            if listens:
                other.listen()
            place = (address, other.getsockname()[1])
            say(f"{first} {second} {len(address) == 0} {listens}", lambda: bound(place, *second).listen())  # noqa: B023


def listeners_at_one_port() -> None:
    first = socket.create_server((ADDRESS, 0), reuse_port=True)
    second = socket.create_server(first.getsockname(), reuse_port=True)
    clients = [socket.create_connection(first.getsockname()) for _ in range(40)]
    print(len(clients), events(first), events(second))
    first.close()
    say("connect", lambda: socket.create_connection(second.getsockname()).close())


def wrong_end_of_pipe() -> None:
    reader, writer = os.pipe()
    say("write", lambda: os.write(reader, b"x"))
    say("write", lambda: os.write(reader, bytes(10_000)))
    say("read", lambda: os.read(writer, 1))


def named_pipe() -> None:
    def write() -> None:
        with open(path, "w") as end:
            settle()
            end.write("first")

    def interrupt(*_: object) -> None:
        raise InterruptedError(errno.EINTR, "")

    with tempfile.TemporaryDirectory() as folder:
        os.mkfifo(path := os.path.join(folder, "pipe"))
        say("no reader", lambda: os.open(path, os.O_WRONLY | os.O_NONBLOCK))
        signal.signal(signal.SIGALRM, interrupt)
        signal.setitimer(signal.ITIMER_REAL, 0.05)
        say("interrupted", lambda: os.open(path, os.O_RDONLY))
        say("no reader", lambda: os.open(path, os.O_WRONLY | os.O_NONBLOCK))
        later(write)
        with open(path) as end:
            print(end.read(), fcntl.fcntl(end, fcntl.F_GETFL) & os.O_NONBLOCK)
        threading.Thread(target=write).start()
        settle()
        with open(path) as end:
            print(end.read())


def six(kind: int = socket.SOCK_STREAM, *, only: bool = False) -> socket.socket:
    made = socket.socket(socket.AF_INET6, kind)
    made.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, only)
    return made


def socket_for(host: str, kind: int = socket.SOCK_STREAM) -> socket.socket:
    return six(kind) if ":" in host else socket.socket(type=kind)


BOUND = (("::", False), ("::", True), ("::1", False), ("::ffff:127.0.0.1", False), ("0.0.0.0", False))
CALLED = ("127.0.0.1", "::1", "::", "::ffff:127.0.0.1")


def ipv6_connections() -> None:
    def call(listener: socket.socket, host: str) -> object:
        client = socket_for(host)
        client.connect((host, listener.getsockname()[1]))
        end, caller = listener.accept()
        places = client.getsockname(), client.getpeername(), end.getsockname(), caller
        return [place[0] for place in places], end.getsockopt(SOCKET, socket.SO_DOMAIN)

    for (bound, only), host in product(BOUND, CALLED):
        with six(only=True) if only else socket_for(bound) as listener:
            listener.bind((bound, 0))
            listener.listen()
            say(f"{bound} {only} {host}", partial(call, listener, host))
            say("bound too", partial(socket_for(host).bind, (host, listener.getsockname()[1])))
    say("foreign", lambda: six().bind(("2001:db8::1", 0)))
    say("mapped", lambda: six(only=True).bind(("::ffff:127.0.0.1", 0)))


def ipv6_datagrams() -> None:
    def ask(server: socket.socket, host: str) -> object:
        client = socket_for(host, socket.SOCK_DGRAM)
        client.connect((host, server.getsockname()[1]))
        client.send(b"?")
        if server in select.select([server, client], [], [], 5)[0]:
            caller = server.recvfrom(9)[1]
            server.sendto(caller[0].encode(), caller)
        return client.recv(99)

    for (bound, only), host in product(BOUND, CALLED):
        with six(socket.SOCK_DGRAM, only=True) if only else socket_for(bound, socket.SOCK_DGRAM) as server:
            server.bind((bound, 0))
            say(f"{bound} {only} {host}", partial(ask, server, host))


def tables() -> None:
    ends = [socket.create_server(("127.0.0.1", 0)), socket.create_server(("::1", 0), family=socket.AF_INET6)]
    ends += [socket.create_connection(each.getsockname()[:2]) for each in ends]
    for end, name in product([*ends, ends[0].accept()[0], socket.socket()], ("tcp", "tcp6", "unix")):
        with open(f"/proc/net/{name}", errors="replace") as table:
            rows = [row for row in map(str.split, table) if str(os.fstat(end.fileno()).st_ino) in row]
        print(name, [(row[1].replace(f":{end.getsockname()[1]:04X}", ""), row[2][:-5], row[3]) for row in rows])


globals()[sys.argv[1]]()
