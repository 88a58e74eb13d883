"""One beanstalkd that syncs each write, and a connection to it."""

import socket

from harness import HOST, Server, free_port, until


class Beanstalkd(Server):
    def __init__(self, folder, *options):
        self.port = free_port()
        super().__init__(folder, "beanstalkd", "-l", HOST, "-p", self.port, "-b", folder, "-f0", *options)

    def start(self, *wrapper):
        super().start(*wrapper)
        self.link = until(lambda: socket.create_connection((HOST, self.port)))
        self.stream = self.link.makefile("rwb", buffering=0)
        return self

    def ask(self, request):
        """The words of the answer, or none if the server has ended."""
        self.stream.write(request + b"\r\n")
        return self.stream.readline().decode().split()

    def put(self, body):
        return self.ask(b"put 0 0 60 %d\r\n%s" % (len(body), body))

    def peek(self, job):
        """The body of a job with the two bytes that end it, or None if there is no such job."""
        answer = self.ask(b"peek %d" % job)
        return self.stream.read(int(answer[2]) + 2) if answer[0] == "FOUND" else None
