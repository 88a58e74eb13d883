"""`python -m splitbrain`, and the `splitbrain` command."""

import signal
import sys


def main() -> None:
    """Run the command line and exit with its code."""
    try:
        from .support.garbage_collection import loading_modules

        with loading_modules():
            from splitbrain.bench.cli.hash_seed import SIMULATING_COMMANDS, fix_hashes

            fix_hashes(sys.argv[1:])
            from splitbrain.bench.cli.main import run
            from splitbrain.bench.cli.output import with_output_status

            from .support.standard_output import ignore_output_errors

        ignore_output_errors(masks_secrets=sys.argv[1:2] != ["maelstrom-node"])  # Its output is a protocol.
        if sys.argv[1:2] and sys.argv[1] in SIMULATING_COMMANDS:
            from splitbrain.bench.cli.handler_watchdog import watch_handlers

            watch_handlers()
        elif sys.argv[1:2] == ["check"]:
            from splitbrain.histories.column_functions import keep_freed_memory

            keep_freed_memory()
        code = with_output_status(run(sys.argv[1:]))
        signal.signal(signal.SIGINT, signal.SIG_IGN)  # A late Ctrl-C must not change the exit code.
        exec("")  # `python -m` ends with SIGINT if Ctrl-C has interrupted the last `exec`, for example of a dataclass.
        sys.exit(code)
    except KeyboardInterrupt:
        if sys.stderr is not None:
            sys.stderr.write("splitbrain: interrupted\n")
        sys.exit(2)


if __name__ == "__main__":
    main()
