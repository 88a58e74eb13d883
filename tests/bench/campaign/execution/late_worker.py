"""A process for tests of campaigns that begins to work once Ctrl-C was pressed."""

import signal

from splitbrain.bench.campaign.execution.worker import spawned_main
from splitbrain.bench.runtimes.processes.worker_process import serve

assert signal.SIGINT in signal.pthread_sigmask(signal.SIG_BLOCK, ())
signal.sigwait({signal.SIGINT})
signal.raise_signal(signal.SIGINT)  # it waits again, for the test
serve(spawned_main)
