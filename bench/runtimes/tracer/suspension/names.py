"""Name patterns that select the files and functions with suspension points, and the functions that synchronize."""

import re
from typing import Final

INTERPRETER: Final = re.compile(r"(python|pypy|node|deno|bun|java|dotnet|beam\.smp|ruby|perl|php|(ba|da|z)?sh)[\d.]*$")
"""Programs that are suspended only at system calls.

Their internal locks are not the server's, and their code paths depend on state outside the run, such as the other files
in a script's directory.
"""

RUNTIME: Final = re.compile(r"lib(python[\d.]*|node|jvm|ruby|perl|coreclr)[-.]")
"""Interpreters that another program loads as a library."""

SYSTEM_LIBRARY: Final = re.compile(
    r"(ld|lib(c|m|dl|rt|pthread|gcc_s|stdc\+\+|c\+\+|c\+\+abi|unwind|atomic|resolv|nss_\w+|systemd|icu\w+|z|zstd|lzma"
    r"|ssl|crypto|gnutls|gcrypt|\w*malloc\w*|[atl]san|ubsan|LLVM))[-.]|fips\."
)
"""Libraries without suspension points; threads are suspended before calling them. Some verify their own code."""

GO_LIBRARY: Final = re.compile(
    r"(archive|bufio|bytes|cmp|compress|container|context|crypto|database|embed|encoding|errors|expvar|flag|fmt|hash"
    r"|html|internal|io|iter|log|maps|math|mime|net|os|path|reflect|regexp|runtime|slices|sort|strconv|strings|sync"
    r"|syscall|text|time|type|unicode|unique|vendor|weak)[./:]|go[/:]"
    r"|(google\.)?golang\.org/|go\.uber\.org/zap|go\.opentelemetry\.io/"
    r"|github\.com/(prometheus/client_|grpc-ecosystem/|(golang|gogo)/protobuf|sirupsen/logrus)"
)
"""Go packages without suspension points: the standard library and common RPC, logging and metrics packages."""

STANDARD: Final = re.compile(
    r"_ZN?K?(St|9__gnu_cxx|3std|4core|5alloc|\d+_\$LT\$(std|core|alloc)\.\.)|_ZL\d+__g|_R\w*?_(3std|4core|5alloc)"
)
"""C++ and Rust standard library symbols that are compiled into a program."""

SYNCHRONIZES: Final = re.compile(
    r"_*pthread_(mutex|rwlock|spin|cond)_\w*(lock|wait|signal|broadcast)$|sem_(post|\w*wait)$|(mtx|cnd)_|__atomic_"
    r"|_ZNSt(3__1)?\d+(\w*mutex|condition_variable|_Sp_locker)"
    r"|runtime\.(chansend|chanrecv|select|closechan|newproc)|sync\.\(\*(?!Pool)|sync/atomic\."
)
"""Lock, condition variable, atomic and channel operations. Its lines cover C, mangled C++ and Go."""

INPUT_OUTPUT: Final = re.compile(
    r"(p?read|p?write|recv|send|f?open|f?close|rename|unlink|f\w*sync|fflush|ftruncate)(v|at|from|to|msg)?(64)?$"
    r"|_ZNSt\d+basic_(filebuf|[io]?fstream)|os\.(\(\*File\)\.)?(Read|Write|Open|Create|Rename|Remove|Sync|Close)"
)
"""Files and sockets are shared state too, so these calls are treated like locks."""

PRIMITIVE: Final = re.compile(
    r"mutex|lock|atomic|sync|gthr|_Sp_count|shared_(ptr|count)|drop_in_place|3fmt|3sys\d(?!back)"
)
"""Standard library code whose callers get the suspension points. Other library code may inline the server's code."""
NAME_PREFIX_LENGTH: Final = 48
"""The length of the symbol prefix searched for `PRIMITIVE`. The rest encodes argument types."""

GO_INTERNAL: Final = re.compile(r"runtime\.(panic|morestack|duff|gcWrite|defer)")
"""These functions have special calling conventions, so no goroutine is suspended before them."""

GO_UNPIN: Final = ("runtime.procUnpin", "sync.runtime_procUnpin", "sync/atomic.runtime_procUnpin")
"""These only decrement the thread's lock count. The linker drops them from a program that has no `sync.Pool`."""
GO_PRINT_LOCK: Final = ("runtime.printlock",)
"""It begins by incrementing that count, and is in every program."""


def without_hash(symbol: str) -> str:
    """Remove the parts of a symbol that Rust's compiler changes between builds."""
    return re.sub(r"17h[0-9a-f]{16}(?=E)|\.llvm\.\d+$", "", symbol)
