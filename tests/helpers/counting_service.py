"""s1 counts aloud to s2, ten times a second, over a connection and in datagrams. Both print what they receive."""
# ruff: noqa: T201

import asyncio
from itertools import count

from splitbrain import Tolerance, service


class Echo(asyncio.DatagramProtocol):
    def connection_made(self, transport):
        self.transport = transport

    def datagram_received(self, data, address):
        if data.startswith(b"echo"):
            print(data.decode())
        else:
            self.transport.sendto(b"echo " + data, address)


async def listen(reader, writer):
    try:
        while line := await reader.readline():
            print("line", int(line))
        print("end of file")
    except ConnectionResetError:
        print("reset")


async def main(name, port, peers, directory):
    await asyncio.start_server(listen, port=port)
    datagrams, _ = await asyncio.get_running_loop().create_datagram_endpoint(Echo, local_addr=("0.0.0.0", port))
    await asyncio.sleep(0.05)
    if name == "s1":
        _, writer = await asyncio.open_connection("s2", port)
        for number in count():
            writer.write(b"%d\n" % number)
            datagrams.sendto(b"%d" % number, ("s2", port))
            await asyncio.sleep(0.1)
    await asyncio.Future()


class Session:
    """No operation is ever answered."""

    async def open(self, site):
        pass

    async def invoke(self, op):
        await asyncio.Future()


system = service("counting", main, Session, servers=2, tolerance=Tolerance(kill=1))
promising = service("counting", main, Session, servers=2, liveness="2s", retries=True)
