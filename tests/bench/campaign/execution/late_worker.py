"""A process for tests of campaigns that begins to work once Ctrl-C was pressed."""

import signal
import sys

import msgspec

from splitbrain.bench.campaign.execution.worker import main

assert signal.SIGINT in signal.pthread_sigmask(signal.SIG_BLOCK, ())
signal.sigwait({signal.SIGINT})
signal.raise_signal(signal.SIGINT)  # it waits again, for the test
main(int(sys.argv[1]), msgspec.json.decode(sys.argv[2]))
