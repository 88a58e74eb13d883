"""Registers on the last server. The first one counts missed heartbeats, and then takes over without the data."""

import asyncio
import json
from contextlib import suppress

from splitbrain import Refused, Tolerance, service

leader = False


def leads():
    return leader


def confused():
    raise KeyError("role")


async def ask(host, request):
    reader, writer = await asyncio.open_connection(host, 7000)
    try:
        writer.write(json.dumps(request).encode() + b"\n")
        return json.loads(await reader.readuntil())
    finally:
        writer.close()


async def serve(name, port, peers, heartbeat, most_missed):
    global leader
    leader, registers, missed = name == peers[-1], {}, 0

    async def answer(reader, writer):
        with suppress(OSError, EOFError):
            key, *new = json.loads(await reader.readuntil())
            if leader and new:
                registers[key] = new[0]
            writer.write(json.dumps([leader, registers.get(key)]).encode() + b"\n")
        writer.close()

    await asyncio.start_server(answer, port=port)
    while name == peers[0] and missed < most_missed:
        missed += 1
        pause = asyncio.create_task(asyncio.sleep(heartbeat))
        with suppress(OSError, EOFError):
            await asyncio.wait_for(ask(peers[-1], ["heartbeat"]), heartbeat)
            missed = 0
        await pause
    leader = leader or name == peers[0]
    await asyncio.Future()


async def after_20_seconds(name, port, peers, directory):
    await serve(name, port, peers, 2, 10)


async def after_3_minutes(name, port, peers, directory):
    await serve(name, port, peers, 18, 10)


async def after_4_seconds(name, port, peers, directory):
    await serve(name, port, peers, 0.4, 10)


async def never(name, port, peers, directory):
    await serve(name, port, peers, 5, 10**9)


class Session:
    """Asks one server after the other, until one leads."""

    async def open(self, site):
        self.addresses = list(site.addresses.values())

    async def invoke(self, op):
        for address in self.addresses:
            leading, value = await ask(address, [op.key] if op.f == "read" else [op.key, op.input])
            if leading:
                return value if op.f == "read" else None
        raise Refused("no server leads")


def declared(main, **options):
    return service(main.__name__, main, Session, tolerance=Tolerance(pause=1), **options)


unseen = declared(after_20_seconds)
seen = declared(after_20_seconds, leads=leads)
quick = declared(after_4_seconds, leads=leads)
too_slow = declared(after_3_minutes, leads=leads)
stated = declared(after_3_minutes, leads=leads, failover=180 * 10**9)
correct = declared(never)
raising = declared(never, leads=confused)
