"""After a kill in the middle of a put, beanstalkd has a job of NUL bytes that nobody has sent."""

from beanstalkd_server import Beanstalkd
from harness import killed_before, repeat

# Five writes come first: the file's zeros and its version, the length of the tube's name, that name, and the header.
BODY_WRITE = 6


def steps(folder):
    server = Beanstalkd(folder / "data", "-s", 4096, "-z", 200)
    server.start(*killed_before("write", server.folder / "binlog.1", BODY_WRITE))
    print("answer to put:", server.put(b"hello"))
    server.kill()
    print("job 1 after the restart:", body := server.start().peek(1))
    return body not in (None, b"hello\r\n")


repeat(steps, "beanstalkd", "strace")
