"""Runs CPython's own tests that the arguments name. The last line of its output says which have failed, as JSON."""

import json
import socket
import sys
import unittest

from test import support  # type: ignore[import-not-found]

support.use_resources = []  # no test may use the internet, or much memory
support.verbose = 0
vars(socket).pop("IPPROTO_UDPLITE", None)  # its tests hang on kernels without it
vars(socket).pop("IOCTL_VM_SOCKETS_GET_LOCAL_CID", None)  # VSOCK leads out of a virtual machine

# Read input, as a server does. Until then, the simulator does not interrupt a busy thread soon enough for some tests.
with socket.create_server(("127.0.0.1", 0)) as listener, socket.create_connection(listener.getsockname()) as client:
    listener.accept()[0].close()
    client.recv(1)

result = unittest.TestResult()
unittest.defaultTestLoader.loadTestsFromNames([f"test.{name}" for name in sys.argv[1:]]).run(result)
failed = {
    getattr(case, "test_case", case).id().removeprefix("test."): trace  # a subtest counts for its test
    for case, trace in result.failures + result.errors
}
print("\n" + json.dumps({"run": result.testsRun - len(result.skipped), "failed": failed}), flush=True)
