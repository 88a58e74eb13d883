"""More programs like those of socket_programs.py: tasks, threads, signals, files and time."""

import asyncio
import contextvars
import gc
import logging
import mmap
import os
import queue
import random
import select
import signal
import socket
import sqlite3
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from socket_programs import HERE, name_of, program, record_loop_errors, result

# Tasks and callbacks


@program
async def callback_raises(port: int, directory: Path) -> Any:
    told = record_loop_errors()
    asyncio.get_running_loop().call_soon(lambda: 1 / 0)
    await asyncio.sleep(0.01)
    return told


@program
async def forgotten_task_raises(port: int, directory: Path) -> Any:
    """ "Task exception was never retrieved" is often the only sign of a bug."""
    told = record_loop_errors()

    async def fail() -> None:
        raise ValueError("a bug")

    asyncio.create_task(fail())  # noqa: RUF006
    await asyncio.sleep(0.01)
    gc.collect()
    await asyncio.sleep(0.01)
    return told


@program
async def forgotten_generator(port: int, directory: Path) -> Any:
    """The `finally` of an asynchronous generator runs soon after it was left."""
    seen = []

    async def numbers() -> Any:
        try:
            yield 1
            yield 2
        finally:
            await asyncio.sleep(0)
            seen.append("finally")

    async for _ in numbers():
        break
    gc.collect()
    await asyncio.sleep(0.01)
    return seen


@program
async def cancelled_in_timeout(port: int, directory: Path) -> Any:
    seen = []

    async def slow() -> None:
        try:
            await asyncio.sleep(10)
        except asyncio.CancelledError:
            seen.append("cancelled")
            await asyncio.sleep(0.05)
            seen.append("cleaned up")
            raise

    seen.append(await result(slow(), 0.01))
    return seen


@program
async def shielded(port: int, directory: Path) -> Any:
    done = []

    async def work() -> None:
        await asyncio.sleep(0.02)
        done.append(1)

    task = asyncio.create_task(work())
    first = await result(asyncio.shield(task), 0.01)
    await task
    return first, done


@program
async def order_of_callbacks(port: int, directory: Path) -> Any:
    """Callbacks run in the order of `call_soon`; timers in the order of their times."""
    loop, seen = asyncio.get_running_loop(), list[Any]()
    now = loop.time()
    loop.call_at(now + 0.002, seen.append, "later")
    loop.call_at(now + 0.001, seen.append, "sooner")
    for number in range(3):
        loop.call_soon(seen.append, number)
    await asyncio.sleep(0.02)
    return seen


@program
async def context_variables(port: int, directory: Path) -> Any:
    """`to_thread` takes the context along, `run_in_executor` does not."""
    variable = contextvars.ContextVar("variable", default="unset")
    variable.set("set")
    loop = asyncio.get_running_loop()
    seen: list[str] = []
    loop.call_soon(lambda: seen.append(variable.get()))
    return await asyncio.to_thread(variable.get), await loop.run_in_executor(None, variable.get), seen


@program
async def debug_mode(port: int, directory: Path) -> Any:
    """PYTHONASYNCIODEBUG and `set_debug`: tests of services turn it on."""
    loop = asyncio.get_running_loop()
    loop.set_debug(True)
    try:
        wrong = None
        loop.call_soon("no function")  # type: ignore[arg-type]
    except TypeError as error:
        wrong = name_of(error)
    return loop.get_debug(), wrong


@program
async def loop_seen_as_running(port: int, directory: Path) -> Any:
    loop = asyncio.get_running_loop()
    try:
        loop.run_until_complete(asyncio.sleep(0))
    except RuntimeError as error:
        return loop.is_running(), str(error)


@program
async def one_more_loop_in_a_thread(port: int, directory: Path) -> Any:
    """Libraries run a loop of their own in a thread, and ask it by `run_coroutine_threadsafe`."""
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, daemon=True).start()
    return await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(asyncio.sleep(0, "there"), loop))


# Threads, processes and signals


@program
async def threads_go_on_meanwhile(port: int, directory: Path) -> Any:
    """A function in a thread runs beside the loop: what it waits for may come from there."""
    wanted = threading.Event()
    thread = asyncio.create_task(asyncio.to_thread(wanted.wait, 30))
    await asyncio.sleep(0.01)
    wanted.set()
    return await thread


@program
async def thread_sees_change_meanwhile(port: int, directory: Path) -> Any:
    """What the loop changes while a thread works is seen there: a race that programs have."""
    shared, begun, changed = {"value": 1}, threading.Event(), threading.Event()

    def work() -> int:
        before = shared["value"]
        begun.set()
        changed.wait()
        return shared["value"] - before

    thread = asyncio.create_task(asyncio.to_thread(work))
    await asyncio.to_thread(begun.wait)
    shared["value"] = 2
    changed.set()
    return await thread


@program
async def signal_handled(port: int, directory: Path) -> Any:
    """A program may signal itself, as for an orderly end."""
    got = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGUSR1, got.set)
    signal.raise_signal(signal.SIGUSR1)
    return await result(got.wait())


@program
async def other_process(port: int, directory: Path) -> Any:
    process = await asyncio.create_subprocess_exec("true")
    return await process.wait()


@program
async def threads_take_turns(port: int, directory: Path) -> Any:
    """Locks exclude threads that sleep, and each thread has its own locals."""
    local, seen = threading.local(), []

    def work(lock: Any, number: int) -> bool:
        local.number = number
        with lock:
            seen.append("in")
            time.sleep(0.001)
            seen.append("out")
        return bool(local.number == number)

    with ThreadPoolExecutor(3) as pool:
        return [[*pool.map(work, [lock] * 3, range(3))] for lock in (threading.Lock(), threading.RLock())], seen


@program
async def thread_waits_for_the_loop(port: int, directory: Path) -> Any:
    future = asyncio.run_coroutine_threadsafe(asyncio.sleep(0.01, "done"), asyncio.get_running_loop())
    return await asyncio.to_thread(future.result), await result(asyncio.to_thread(queue.Queue().get, timeout=0.01))


@program
async def blocking_sockets_and_pipes(port: int, directory: Path) -> Any:
    one, other = socket.socketpair()
    source, sink = os.pipe()
    threading.Thread(target=lambda: one.sendall(os.read(source, 1) * 1_000_000)).start()
    before = select.select([other], [], [], 0.01)
    os.write(sink, b"x")
    return before, select.select([other], [], [])[0] == [other], len(other.recv(1_000_000, socket.MSG_WAITALL))


@program
async def busy_wait(port: int, directory: Path) -> Any:
    end = time.time() + 0.01
    while time.time() < end:
        pass
    return "over"


@program
async def urandom_after_seed(port: int, directory: Path) -> Any:
    """Servers that all call `random.seed(1)` still draw different UUIDs."""
    drawn = set()
    for _ in range(2):
        random.seed(1)
        drawn.add(os.urandom(8))
    return len(drawn)


# Files


@program
async def appended(port: int, directory: Path) -> Any:
    path = directory / "log"
    for line in ("a", "b"):
        with path.open("a") as log:
            log.write(line)
            log.flush()
            os.fsync(log.fileno())
    return path.read_text(), path.stat().st_size


@program
async def replaced(port: int, directory: Path) -> Any:
    (directory / "new").write_text("2")
    (directory / "old").write_text("1")
    os.replace(directory / "new", directory / "old")
    return sorted(os.listdir(directory)), (directory / "old").read_text()


@program
async def cut_short(port: int, directory: Path) -> Any:
    path = directory / "log"
    path.write_bytes(b"whole\nhal")
    with path.open("r+b") as log:
        log.truncate(6)
        log.seek(0, os.SEEK_END)
        log.write(b"new\n")
    os.truncate(path, 9)
    return path.read_bytes()


@program
async def mapped(port: int, directory: Path) -> Any:
    path = directory / "map"
    path.write_bytes(bytes(4096))
    with path.open("r+b") as file, mmap.mmap(file.fileno(), 0) as memory:
        memory[:3] = b"abc"
        memory.flush()
    return path.read_bytes()[:3]


@program
async def opened_for_sync(port: int, directory: Path) -> Any:
    number = os.open(directory / "log", os.O_CREAT | os.O_WRONLY | os.O_DSYNC | os.O_APPEND)
    os.write(number, b"x")
    os.pwrite(number, b"y", 0)
    os.close(number)
    return (directory / "log").read_bytes()


@program
async def folders_made(port: int, directory: Path) -> Any:
    """`makedirs(exist_ok=True)` of what is there, also above the directory."""
    os.makedirs(directory / "a" / "b", exist_ok=True)
    os.makedirs(directory, exist_ok=True)
    os.makedirs("/tmp", exist_ok=True)
    return sorted(str(path.relative_to(directory)) for path in directory.rglob("*"))


@program
async def temporary_files(port: int, directory: Path) -> Any:
    with tempfile.NamedTemporaryFile(dir=directory) as one, tempfile.TemporaryDirectory() as other:
        one.write(b"x")
        (Path(other) / "file").write_text("y")
        return (Path(other) / "file").read_text()


@program
async def database(port: int, directory: Path) -> Any:
    with sqlite3.connect(directory / "db") as db:
        db.execute("create table t (x)")
        db.execute("insert into t values (1)")
    return db.execute("select * from t").fetchall()


# Time, chance and names


@program
async def time_as_text(port: int, directory: Path) -> Any:
    """Log records and HTTP dates are made of these."""
    record = logging.LogRecord("a", 1, "b", 1, "c", (), None)
    return (
        len(time.strftime("%Y-%m-%d")),
        len(logging.Formatter("%(asctime)s").format(record)),
        time.strftime("%Y", time.gmtime(0)),
    )


@program
async def seeded_chance(port: int, directory: Path) -> Any:
    random.seed(5)
    return random.random(), random.Random(5).random()


@program
async def slept(port: int, directory: Path) -> Any:
    before = time.monotonic(), time.time(), asyncio.get_running_loop().time()
    await asyncio.sleep(0.02)
    after = time.monotonic(), time.time(), asyncio.get_running_loop().time()
    return [late - early >= 0.019 for early, late in zip(before, after, strict=True)]


@program
async def blocked(port: int, directory: Path) -> Any:
    """A short `time.sleep` in a coroutine: bad manners, but programs do it."""
    time.sleep(0.01)
    return "slept"


@program
async def task_factory_without_keywords(port: int, directory: Path) -> Any:
    loop = asyncio.get_running_loop()
    loop.set_task_factory(lambda loop, coroutine: asyncio.Task(coroutine, loop=loop))
    try:
        return await loop.create_task(asyncio.sleep(0, "done"))
    finally:
        loop.set_task_factory(None)


@program
async def names_looked_up(port: int, directory: Path) -> Any:
    loop = asyncio.get_running_loop()
    found = await loop.getaddrinfo("localhost", port, family=socket.AF_INET, type=socket.SOCK_STREAM)
    return found[0][4] == (HERE, port), await result(
        loop.getaddrinfo("no.such.host.invalid", port, flags=socket.AI_NUMERICHOST)
    )


@program
async def context_kept_while_waiting(port: int, directory: Path) -> Any:
    """What a task puts into a context variable stays there, whoever wakes it: request ids, users, spans."""
    variable = contextvars.ContextVar("variable", default="unset")
    turn = asyncio.Event()

    async def first() -> str:
        variable.set("first")
        await turn.wait()
        return variable.get()

    async def second() -> str:
        variable.set("second")
        turn.set()
        return variable.get()

    return await asyncio.gather(first(), second())


@program
async def context_of_a_connection(port: int, directory: Path) -> Any:
    """The same where a connection's handler waits for more to read."""
    variable = contextvars.ContextVar("variable", default="unset")

    async def serve(reader: Any, writer: Any) -> None:
        variable.set((await reader.readline()).decode())
        await reader.readline()
        writer.write(variable.get().encode())
        writer.close()

    await asyncio.start_server(serve, HERE, port)
    reader, writer = await asyncio.open_connection(HERE, port)
    writer.write(b"user\n")
    await asyncio.sleep(0.01)
    writer.write(b"request\n")
    return await reader.read()
