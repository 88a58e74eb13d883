"""One beanstalkd that syncs each write (`-f0`). Its log files have 4 kB instead of 10 MB, so it compacts them often.

splitbrain run benchmarks/databases/servers/beanstalkd.py --until-failure
"""

from splitbrain import Adapter, Invocation, Refused, Site, Unknown, Value, external


class Client:
    def __init__(self, site: Site) -> None:
        with site.connect() as link:
            self.stream = link.makefile("rwb")

    def invoke(self, op: Invocation) -> Value:
        if op.f == "enqueue":
            self.request(f"put 0 0 5 {len(str(op.input))}\r\n{op.input}", "INSERTED")
            return None
        if op.f != "dequeue":
            return tuple(iter(self.take, None))
        if (element := self.take()) is None:
            raise Refused("empty")
        return element

    def take(self) -> Value:
        """Dequeue the next job's number. A corrupt job is returned as a string, which no client has enqueued."""
        response = self.request("reserve-with-timeout 0", "RESERVED", "TIMED_OUT")
        if response == ["TIMED_OUT"]:
            return None
        body = self.stream.read(int(response[2]) + 2)[:-2]
        self.request(f"delete {response[1]}", "DELETED")
        return int(body) if body.isdigit() else repr(body)

    def request(self, request: str, *expected: str) -> list[str]:
        self.stream.write(f"{request}\r\n".encode())
        self.stream.flush()
        response = self.stream.readline().decode().split() or ["the server has closed the connection"]
        if response[0] not in expected:
            raise Unknown(" ".join(response))
        return response

    def close(self) -> None:
        self.stream.close()


class Beanstalkd(Adapter):
    programs = ("beanstalkd",)
    ports = (11300,)

    def commands(self, site: Site) -> list[list[str]]:
        return [[site.binary("beanstalkd"), "-l", site.address, "-b", ".", "-f0", "-s", "4096", "-z", "200"]]

    def connect(self, site: Site) -> Client:
        return Client(site)


system = external("beanstalkd", "one beanstalkd", Beanstalkd(), workloads=("queue",), servers=1)
