"""Separates the user's code from that of the framework that hosts it. The dslabs host trims its own stacks."""

import re
from dataclasses import dataclass
from pathlib import PurePath
from typing import Final

MAX_FRAMES: Final = 8
MAX_ERROR_CHARS: Final = 400

_ERROR: Final = re.compile(r"^(panic|fatal error): .*", re.MULTILINE)
_FRAME: Final = re.compile(r"([^\s/]+)\([^()]*\)\n\t(.+\.go):(\d+)")
"""Captures the function, path and line number from the two lines of a frame."""
_STANDARD_LIBRARY: Final = re.compile(r"(^|/src/)(encoding|internal|log|net|reflect|runtime|sync|time)/")
_DSLABS_SOLUTION_FRAME: Final = re.compile(r"^\tat dslabs\.(?!framework\.)", re.MULTILINE)


@dataclass(frozen=True)
class Framework:
    """The code of a course and its kit. Each pattern matches the end of a path. All other code is the *solution*."""

    patterns: tuple[str, ...] = ()

    def contains(self, path: str) -> bool:
        return any(map(PurePath(path).match, self.patterns))

    def has_solution_frame(self, output: str) -> bool:
        """Whether the output has a Go panic or a Java stack trace that passes through the solution's code."""
        return bool(self.solution_stack(output) or _DSLABS_SOLUTION_FRAME.search(output))

    def solution_stack(self, output: str) -> tuple[str, ...]:
        r"""Return the panic in a Go program's output, with the solution's innermost frames, or () if there are none.

        >>> output = "panic: no\n\ngoroutine 1 [running]:\nlab/raft.(*Raft).apply(0x1)\n\t/lab/raft/raft.go:42 +0x1d"
        >>> Framework().solution_stack(output)
        ('panic: no', 'at raft.(*Raft).apply (raft.go:42)')
        """
        errors = list(_ERROR.finditer(output))
        if not errors:
            return ()
        error = errors[-1]
        _, _, stacks = output[error.end() :].partition("\ngoroutine ")
        failing_stack, _, _ = stacks.partition("\ngoroutine ")
        frames = [
            f"at {function} ({PurePath(path).name}:{line})"
            for function, path, line in _FRAME.findall(failing_stack)
            if not (self.contains(path) or _STANDARD_LIBRARY.search(path))
        ]
        return (error[0][:MAX_ERROR_CHARS], *frames[:MAX_FRAMES]) if frames else ()
