"""Asyncio services whose task or thread dies at a write of the value 10. See uncaught_errors.py."""

import asyncio
import logging
import threading

from uncaught_errors import BUGS, print_captured

from splitbrain import service


async def serve(port, fail):
    data = {}

    async def handle(reader, writer):
        while (line := await reader.readline()).endswith(b"\n"):
            verb, key, *value = line.decode().split()
            if verb == "SET":
                data[key] = value[0]
            if value == ["10"]:
                fail()
            writer.write(f"{data.get(key)}\n".encode())

    await (await asyncio.start_server(handle, "0.0.0.0", port)).serve_forever()


def in_task(bug):
    async def task():
        bug()

    asyncio.get_running_loop().create_task(task())


def in_thread(bug):
    thread = threading.Thread(target=bug)
    thread.start()
    thread.join()


def in_future(bug):
    """Fail a future whose waiter is gone, as a deposed leader does."""
    try:
        bug()
    except Exception as error:
        asyncio.get_running_loop().create_future().set_exception(error)


def without_logging(bug):
    logging.getLogger("asyncio").addHandler(logging.NullHandler())
    in_task(bug)


class Session:
    async def open(self, site):
        self.site = site
        self.reader, self.writer = await asyncio.open_connection(site.address, site.port)

    async def invoke(self, op):
        self.writer.write(f"GET {op.key}\n".encode() if op.f == "read" else f"SET {op.key} {op.input}\n".encode())
        reply = (await self.reader.readuntil()).strip()
        return int(reply) if op.f == "read" and reply.isdigit() else None


class ClosingSession(Session):
    async def invoke(self, op):
        await self.open(self.site)
        try:
            return await super().invoke(op)
        finally:
            self.writer.close()


def declare(name, fail, session=Session):
    async def main(server, port, peers, directory):
        await serve(port, fail)

    main.__name__ = main.__qualname__ = f"{name}_main"
    globals()[main.__name__] = main
    return service(name, main, session, workloads="read_write", servers=1)


task = declare("task", lambda: in_task(BUGS["key_error"]))
thread = declare("thread", lambda: in_thread(BUGS["key_error"]))
future = declare("future", lambda: in_future(BUGS["key_error"]))
empty_input = declare("empty_input", lambda: in_task(BUGS["empty_input"]))
closed_input = declare("closed_input", lambda: in_task(BUGS["empty_input"]), ClosingSession)
unlogged = declare("unlogged", lambda: without_logging(BUGS["key_error"]))
unpack = declare("unpack", lambda: in_task(BUGS["unpack"]))
closed_connection = declare(
    "closed_connection", lambda: [in_task(BUGS["lost_connection"]) for _ in range(2)], ClosingSession
)
framework = declare("framework", lambda: print_captured("frameworks/uvicorn0.59-bug"))
