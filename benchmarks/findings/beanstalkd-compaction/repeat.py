"""A kill in the compaction of the binlog loses a job that beanstalkd has acknowledged and synced long before."""

from itertools import count

from beanstalkd_server import Beanstalkd
from harness import repeat, within

PAUSE_AFTER_UNLINK = "strace", "-o", "/dev/null", "--trace=unlink", "--inject=unlink:delay_exit=60s"


def steps(folder):
    server = Beanstalkd(folder / "data", "-s", 4096, "-z", 200).start(*PAUSE_AFTER_UNLINK)
    print("answer to put:", server.put(b"precious"))
    server.link.settimeout(2)
    try:
        for job in count(2):  # Other jobs come and go, until the first file is compacted.
            server.put(b"other")
            server.ask(b"delete %d" % job)
    except TimeoutError:
        print("binlog.1 is removed:", within(1, lambda: not (server.folder / "binlog.1").exists()))
    server.kill()
    print("job 1 after the restart:", body := server.start().peek(1))
    return body != b"precious\r\n"


repeat(steps, "beanstalkd", "strace")
