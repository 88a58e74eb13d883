"""Runs the program of a `Process` client, and separates its responses from its other output."""

import math
import os
import selectors
import sys
import time
from collections.abc import Sequence
from subprocess import PIPE, Popen, TimeoutExpired
from typing import Final

from splitbrain.errors import ContractError, UsageError

from ..database import ClientExited, Unknown
from ..framework import Framework
from .channels import CHUNK_BYTES, ProtocolChannel, require_within_limit
from .command import split_command
from .fields import Fields
from .process import LabProcess, Process
from .responses import Response, quoted, response_of, text_of

MAX_STDERR_BYTES: Final = 1 << 14
QUOTED_CHARACTERS: Final = 400


class ProcessChannel(ProtocolChannel):
    """Keeps the program after any response. Without one it is killed, so that no late response is misread."""

    closes_after_unknown = False
    _protocol: Process
    _program: _Program | None = None

    def close(self) -> None:
        closed, self._program = self._program, None
        if closed is not None:
            closed.kill()

    def _exchange(self, request: str) -> Response:
        if self._program is None:
            self._program = _Program(self._command(), self._protocol)
        try:
            return self._program.ask(request, self._response_timeout)
        except BaseException:
            self.close()
            raise

    def _command(self) -> list[str]:
        """Each start gets a new `{client}`, because the library's sequence numbers begin again."""
        fields = Fields(self._settings, self._site, quotes_paths=True, client=self._arguments.id)
        return split_command(fields.fill(self._protocol.command), self._settings.here)


class _Program:
    def __init__(self, command: Sequence[str], protocol: Process) -> None:
        try:
            self._process = process = Popen(command, stdin=PIPE, stdout=PIPE, stderr=PIPE)
        except (FileNotFoundError, PermissionError) as error:
            raise ContractError(f"Process(): cannot run {command[0]}: {error.strerror}") from None
        assert process.stdin is not None
        assert process.stdout is not None
        assert process.stderr is not None
        self._stdin = process.stdin.fileno()
        os.set_blocking(self._stdin, False)
        self._unsent = b""
        self._pipes = selectors.PollSelector()
        self._pipes.register(process.stdout, selectors.EVENT_READ, self._take_stdout)
        self._pipes.register(process.stderr, selectors.EVENT_READ, self._take_stderr)
        self._marker = protocol.marker
        self._lab = protocol.lab if isinstance(protocol, LabProcess) else None
        self._responses: list[Response] = []
        self._partial_line = bytearray()
        self._last_line = self._errors = b""
        """The last stray line of standard output, and the end of standard error, since the last response."""

    def ask(self, request: str, seconds: float) -> Response:
        """Return the response. Raises Unknown if the program exits or does not respond in time."""
        waits_forever = self._lab is not None and not self._lab.replaces_clients
        deadline = math.inf if waits_forever else time.monotonic() + seconds
        self._poll(0)  # Collect any output since the last response.
        self._require_no_response()
        if not self._unsent:
            self._pipes.register(self._stdin, selectors.EVENT_WRITE)
        self._unsent += f"{request}\n".encode()
        self._send()
        while not self._responses:
            seconds_left = deadline - time.monotonic()
            if seconds_left <= 0 or not self._pipes.get_map():  # An empty map means that all pipes are closed.
                raise self._failure(request, max(0, seconds_left))
            self._poll(None if waits_forever else seconds_left)
        response = self._responses.pop(0)
        self._require_no_response()
        self._last_line = self._errors = b""
        return response

    def kill(self) -> None:
        with self._process:
            self._process.kill()

    def _poll(self, seconds: float | None) -> None:
        for pipe, _ in self._pipes.select(seconds):
            if pipe.fd == self._stdin:
                self._send()
            elif data := os.read(pipe.fd, CHUNK_BYTES):
                on_output = pipe.data
                on_output(data)
            else:
                self._pipes.unregister(pipe.fd)

    def _send(self) -> None:
        """Never blocks: a large request fills the pipe, and the program may be waiting for its output to be read."""
        try:
            self._unsent = self._unsent[os.write(self._stdin, self._unsent) :]
        except BlockingIOError:
            return
        except BrokenPipeError:  # Its output will say why it has ended.
            self._unsent = b""
        if not self._unsent:
            self._pipes.unregister(self._stdin)

    def _take_stdout(self, data: bytes) -> None:
        """The marker may be in the middle of a line, because a library's output need not end with a newline."""
        self._partial_line += data
        require_within_limit(len(self._partial_line), "a line of the client process")
        if b"\n" not in data:
            return
        *lines, self._partial_line = self._partial_line.split(b"\n")
        for line in lines:
            stray, marker, response = line.partition(self._marker.encode())
            if stray:
                self._last_line = bytes(stray)
                _log(self._last_line + b"\n")
            if marker:
                self._responses.append(response_of(response.removeprefix(b" ")))

    def _take_stderr(self, data: bytes) -> None:
        self._errors = (self._errors + data)[-MAX_STDERR_BYTES:]
        _log(data)

    def _require_no_response(self) -> None:
        """A surplus response would be mistaken for that of the next request, and could cause a false violation."""
        if self._responses:
            raise UsageError(
                f"Process(): the client printed the extra response {quoted(self._responses[0].text)}: print "
                f"{self._marker} once per request, or pass a `marker` that its other output never contains"
            )

    def _failure(self, request: str, seconds_left: float) -> Unknown | UsageError:
        stack = Framework(self._lab.framework).solution_stack(text_of(self._errors)) if self._lab else ()
        output = " ".join(stack) or _excerpt(self._errors or self._partial_line or self._last_line)
        printed = f"; it printed {output!r}" if output else ""
        try:
            code = self._process.wait(seconds_left)
        except TimeoutExpired:
            if self._lab:
                return Unknown(f"the client did not return from {quoted(request)}")
            return Unknown(f"no {self._marker} line from the client process for {quoted(request)}: timed out{printed}")
        if self._lab and code == LabProcess.UNSUPPORTED_EXIT_CODE:
            return UsageError(f"the kit cannot run this solution: {output}")
        ending = f"exited with code {code}" if code >= 0 else f"was killed by signal {-code}"
        return ClientExited(f"the client process {ending} during {quoted(request)}{printed}")


def _excerpt(output: bytes | bytearray) -> str:
    """Keep both ends: Go and Java print the error before its stack trace, and Python after it."""
    text = " ".join(text_of(output).split())
    half = QUOTED_CHARACTERS // 2
    return text if len(text) <= QUOTED_CHARACTERS else f"{text[:half]} … {text[-half:]}"


def _log(output: bytes) -> None:
    sys.stderr.write(output.decode(errors="replace"))
    sys.stderr.flush()
