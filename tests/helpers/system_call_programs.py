"""More programs like those of socket_programs.py. They go below asyncio, as libraries do."""

import asyncio
import fcntl
import io
import logging
import multiprocessing
import os
import pickle
import queue
import sched
import select
import selectors
import socket
import stat
import struct
import termios
import threading
import time
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from multiprocessing.connection import Client, Listener
from pathlib import Path
from socket import SOL_SOCKET
from typing import Any

from socket_programs import HERE, name_of, program


def result_or_error(function: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
    """The result of the function, or the name of the error that it raises."""
    try:
        return function(*args, **kwargs)
    except Exception as error:
        return name_of(error)


def soon(function: Callable[..., Any], *args: Any) -> None:
    threading.Timer(0.02, function, args).start()


def connected(port: int) -> tuple[socket.socket, socket.socket]:
    with socket.create_server((HERE, port)) as listener:
        return socket.create_connection((HERE, port)), listener.accept()[0]


def datagram_ends(port: int) -> tuple[socket.socket, socket.socket]:
    receiver, sender = socket.socket(type=socket.SOCK_DGRAM), socket.socket(type=socket.SOCK_DGRAM)
    receiver.bind((HERE, port))
    sender.connect((HERE, port))
    return receiver, sender


def events_of(end: socket.socket, wanted: int) -> list[int]:
    poll = select.poll()
    poll.register(end, wanted)
    return [events for _, events in poll.poll(5000)]


# Sockets


@program
async def flags_of_datagrams(port: int, directory: Path) -> Any:
    receiver, sender = datagram_ends(port)
    nothing = result_or_error(receiver.recvfrom, 9, socket.MSG_DONTWAIT)
    sender.send(b"first")
    sender.sendall(b"")
    peeked = receiver.recvfrom(9, socket.MSG_PEEK)[0]
    errors = result_or_error(receiver.recvmsg, 9, 99, socket.MSG_ERRQUEUE)
    return nothing, peeked, errors, receiver.recvmsg(3)[:3], receiver.recv(9), result_or_error(receiver.listen)


@program
async def destination_of_a_datagram(port: int, directory: Path) -> Any:
    receiver, sender = datagram_ends(port)
    receiver.setsockopt(socket.IPPROTO_IP, 8, 1)  # IP_PKTINFO
    sender.send(b"where")
    _, ancillary, _, source = receiver.recvmsg(9, 99)
    receiver.sendmsg([b"he", b"re"], ancillary, 0, source)
    return ancillary, sender.recv(9)


@program
async def flags_of_streams(port: int, directory: Path) -> Any:
    one, other = connected(port)
    other.send(b"hello")
    other.shutdown(socket.SHUT_WR)
    buffers = [bytearray(1), bytearray(2)]
    read = one.recv(0), one.recvmsg_into(buffers), buffers, one.recv(9, socket.MSG_WAITALL)
    while type(sent := result_or_error(one.send, bytes(100_000), socket.MSG_DONTWAIT)) is int:
        pass
    return read, sent


@program
async def socket_options(port: int, directory: Path) -> Any:
    listener = socket.create_server((HERE, port))
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, True)
    listener.setsockopt(SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 5))
    one, other = socket.create_connection((HERE, port)), listener.accept()[0]
    one.setsockopt(SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("qq", 0, 20_000))
    return (
        [listener.getsockopt(SOL_SOCKET, name) for name in (socket.SO_ACCEPTCONN, socket.SO_DOMAIN, socket.SO_TYPE)],
        listener.getsockopt(SOL_SOCKET, socket.SO_LINGER, 8),
        other.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY),
        other.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 1),
        result_or_error(one.recv, 1),
    )


@program
async def wrong_addresses(port: int, directory: Path) -> Any:
    ends = socket.socket(), socket.socket()
    wrong = [result_or_error(ends[0].bind, address) for address in ((HERE, 70_000), (HERE, "80"), HERE, (None, port))]
    for end in ends:
        end.setsockopt(SOL_SOCKET, socket.SO_REUSEADDR, 1)
        end.bind((HERE, port))
    return wrong, result_or_error(ends[0].bind, (HERE, 0)), [result_or_error(end.listen) for end in ends]


@program
async def states_of_a_connection(port: int, directory: Path) -> Any:
    end = socket.socket()
    refused = result_or_error(end.connect, (HERE, port)), result_or_error(end.getpeername)
    listener = socket.create_server((HERE, port))
    end.setblocking(False)
    numbers = end.connect_ex((HERE, port)), events_of(end, select.POLLOUT)
    again = [end.connect_ex((HERE, port)) for _ in range(2)]
    listener.close()
    return (
        refused,
        numbers,
        again,
        events_of(end, select.POLLIN),
        result_or_error(end.getpeername),
        result_or_error(end.recv, 1),
    )


@program
async def shutdown_ends_accept(port: int, directory: Path) -> Any:
    listener = socket.create_server((HERE, port))
    soon(listener.shutdown, socket.SHUT_RDWR)
    return result_or_error(listener.accept)


@program
async def hang_ups(port: int, directory: Path) -> Any:
    seen = []
    for one, other in (connected(port), socket.socketpair()):
        other.close()
        seen.append((events_of(one, select.POLLIN | select.POLLRDHUP), one.getsockopt(SOL_SOCKET, socket.SO_ERROR)))
    return seen


@program
async def selectors_of_all_kinds(port: int, directory: Path) -> Any:
    one, other = connected(port)
    seen = []
    for kind in (selectors.SelectSelector, selectors.PollSelector, selectors.EpollSelector):
        with kind() as selector:
            selector.register(one, selectors.EVENT_READ)
            soon(other.send, b"x")
            seen.append(([events for _, events in selector.select()], one.recv(1), one in selector.get_map()))
    return seen


@program
async def numeric_names(port: int, directory: Path) -> Any:
    asked = ((HERE, "no such service"), (None, None), ("::1", 80, socket.AF_INET), ("::", 80), (HERE, b"80"))
    return [result_or_error(socket.getaddrinfo, *each) for each in asked]


@program
async def others_run_during_a_lookup(port: int, directory: Path) -> Any:
    """The only thread is kept busy, because asyncio does not yield for a lookup that has already finished."""
    loop, ran = asyncio.get_running_loop(), threading.Event()
    loop.set_default_executor(ThreadPoolExecutor(max_workers=1))
    loop.run_in_executor(None, ran.wait)
    loop.call_soon(ran.set)
    await loop.getaddrinfo("localhost", port)
    return ran.is_set()


# Descriptors


@program
async def descriptor_of_a_socket(port: int, directory: Path) -> Any:
    one, other = socket.socketpair()
    number = os.dup(one.fileno())
    soon(other.send, b"abcd")
    waited = os.read(number, 1), fcntl.ioctl(number, termios.FIONREAD, bytes(4)), os.read(number, 9)
    fcntl.fcntl(one, fcntl.F_SETFL, os.O_NONBLOCK)
    facts = stat.S_ISSOCK(os.fstat(number).st_mode), os.get_blocking(number), os.get_inheritable(number)
    return waited, facts, result_or_error(os.read, number, 1), socket.socket(fileno=number).family


@program
async def pipes_as_files(port: int, directory: Path) -> Any:
    reading, writing = os.pipe2(os.O_CLOEXEC)

    def write() -> None:
        with open(writing, "w") as file:
            file.write("a line\n" * 100_000)

    soon(write)
    with open(reading) as file:
        return stat.S_ISFIFO(os.fstat(reading).st_mode), file.readline(), len(file.read())


@program
async def connections_of_multiprocessing(port: int, directory: Path) -> Any:
    listener, event = Listener((HERE, port)), multiprocessing.Event()
    soon(lambda: listener.accept().send({"x": 1}))
    received = Client((HERE, port)).recv()
    soon(event.set)
    return received, event.wait(20)


@program
async def process_lock_by_keyword(port: int, directory: Path) -> Any:
    lock = multiprocessing.Lock()
    return lock.acquire(block=False), lock.acquire(block=False), lock.acquire(block=True, timeout=0.01)


@program
async def locked_file(port: int, directory: Path) -> Any:
    with open(directory / "lock", "w") as one, open(directory / "lock") as other:
        fcntl.flock(one, fcntl.LOCK_EX)
        busy = result_or_error(fcntl.flock, other, fcntl.LOCK_EX | fcntl.LOCK_NB)
        soon(fcntl.flock, one, fcntl.LOCK_UN)
        return busy, result_or_error(fcntl.flock, other, fcntl.LOCK_EX)


@program
async def paths_by_keyword(port: int, directory: Path) -> Any:
    (directory / "a").touch()
    os.link(src=directory / "a", dst=directory / "b")
    os.rename(src=directory / "a", dst=directory / "c")
    os.remove(path=directory / "b")
    return os.listdir(path=directory), os.stat(path=directory / "c").st_size, os.stat in os.supports_fd


@program
async def own_process(port: int, directory: Path) -> Any:
    """psutil looks there."""
    with open(f"/proc/{os.getpid()}/cmdline") as file:
        return "conformance" in file.read(), os.path.exists(f"/proc/{os.getpid()}")


# Functions and threads


@program
async def clock_as_attribute(port: int, directory: Path) -> Any:
    class Clock:
        now: Any = time.time
        sleep: Any = time.sleep

    Clock().sleep(0.001)
    return type(Clock().now()), pickle.loads(pickle.dumps(Clock.now)) is time.time


@program
async def clock_as_default_argument(port: int, directory: Path) -> Any:
    """`sched` took its clock when it was imported, as cachetools does."""
    scheduler, began = sched.scheduler(), time.monotonic()
    scheduler.enter(0.05, 1, int)
    scheduler.run()
    return time.monotonic() - began > 0.04


@program
async def dates_differ(port: int, directory: Path) -> Any:
    """The last writer wins only if its date is later."""
    seen = [(time.time(), time.perf_counter(), sum(range(1000))) for _ in range(3)]
    return [len({*readings}) for readings in zip(*seen, strict=True)]


@program
async def spinning_beside_a_thread(port: int, directory: Path) -> Any:
    items, (one, other) = queue.Queue[int](), connected(port)
    soon(items.put, 1)
    while items.empty():
        pass
    soon(other.send, b"x")
    while (read := result_or_error(one.recv, 1, socket.MSG_DONTWAIT)) != b"x":
        pass
    thread = threading.Timer(0.02, int)
    thread.start()
    while thread.is_alive():
        pass
    return read


@program
async def pool_of_processes_ends(port: int, directory: Path) -> Any:
    with ProcessPoolExecutor(1, multiprocessing.get_context("fork")) as pool:
        slept = pool.submit(time.sleep, 0.02)
    return slept.done(), result_or_error(pool.submit, int)


@program
async def level_of_a_library(port: int, directory: Path) -> Any:
    from asyncio.log import logger

    logging.basicConfig(stream=(text := io.StringIO()), force=True)
    logger.debug("not yet")
    logging.getLogger("asyncio").setLevel(logging.DEBUG)
    logger.debug("now")
    return text.getvalue()
