"""`python -m splitbrain`, and the `splitbrain` command."""

import os
import signal
import sys


def main() -> None:
    """Run the command line and exit with its code."""
    try:
        from .histories.garbage_collection import loading_modules

        with loading_modules():
            from .bench.cli.hashes import SIMULATING, fix_hashes

            fix_hashes(sys.argv[1:])
            from .bench.cli.main import is_plain_check, run
            from .bench.cli.output import unless_lost
            from .histories.standard_output import keep_output

        keep_output()
        plain = is_plain_check(sys.argv[1:])
        if plain:
            _load_msgspec()
        if sys.argv[1:2] and sys.argv[1] in SIMULATING:
            from .bench.cli.handler_watchdog import watch_handlers

            watch_handlers()
        code = unless_lost(run(sys.argv[1:]))
        signal.signal(signal.SIGINT, signal.SIG_IGN)  # what was found out stays the exit code
        if plain and not (sys.gettrace() or sys.getprofile()):
            sys.stderr.flush()
            os._exit(code)  # No code of others has run, and to free each module would take a tenth of a small check.
        exec("")  # `python -m` ends with SIGINT if Ctrl-C has interrupted the last `exec`, for example of a dataclass.
        sys.exit(code)
    except KeyboardInterrupt:
        if sys.stderr is not None:
            sys.stderr.write("splitbrain: interrupted\n")
        sys.exit(2)


def _load_msgspec() -> None:
    """Load msgspec without `typing_extensions`, which it needs only in older Pythons, and which takes as long again."""
    from .histories.garbage_collection import loading_modules

    if "typing_extensions" not in sys.modules:
        sys.modules["typing_extensions"] = None  # type: ignore[assignment]  # which makes its import fail
        with loading_modules():
            import msgspec  # noqa: F401
        del sys.modules["typing_extensions"]


if __name__ == "__main__":
    main()
