"""Services whose servers repeat each line and know nothing of each other. Some of them stop answering."""

import asyncio
import random
from functools import partial

from splitbrain import Refused, Tolerance, service


async def listen(port, answers):
    async def serve(reader, writer):
        while line := await reader.readline():
            if await answers():
                writer.write(line)

    await (await asyncio.start_server(serve, "0.0.0.0", port)).serve_forever()


async def always(name, port, peers, directory):
    await listen(port, partial(asyncio.sleep, 0, True))


async def first(count, port):
    left = iter(range(count, 0, -1))
    await listen(port, lambda: asyncio.sleep(0, next(left, 0)))


async def only_4(name, port, peers, directory):
    await first(4, port)


async def only_80(name, port, peers, directory):
    await first(80, port)


async def by_chance(name, port, peers, directory):
    await listen(port, lambda: asyncio.sleep(0, random.random() < 0.04))


class Bound:
    """Asks the server of its site, and has no timeout of its own."""

    async def open(self, site):
        self.reader, self.writer = await asyncio.open_connection(self.choose(site).address, site.port)

    def choose(self, site):
        return site

    async def invoke(self, op):
        self.writer.write(b"%d\n" % op.input)
        return int(await self.reader.readuntil())


class Roaming(Bound):
    def choose(self, site):
        return random.choice(list(site.servers()))


class Stubborn(Roaming):
    """Keeps its connection when it gets no answer."""

    async def invoke(self, op):
        try:
            return await asyncio.wait_for(super().invoke(op), 0.5)
        except TimeoutError:
            raise Refused("busy") from None


class OnlyFirst(Bound):
    def choose(self, site):
        return next(iter(site.servers()))


echo = partial(service, "echo", workloads="ping")
may_be_away = partial(echo, always, liveness="30s", tolerance=Tolerance(pause=1, away=1))
bound, roaming, stubborn, needs_first = map(may_be_away, (Bound, Roaming, Stubborn, OnlyFirst))
may_crash = echo(always, Bound, liveness="5s", tolerance=Tolerance(kill=1, crash=1))
stops_early, stops_late, seldom = (echo(main, Bound, servers=1) for main in (only_4, only_80, by_chance))
