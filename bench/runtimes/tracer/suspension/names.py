"""Tells by their names which files and functions get stall points, and which functions synchronize."""

import re
from typing import Final

INTERPRETER: Final = re.compile(r"(python|pypy|node|deno|bun|java|dotnet|beam\.smp|ruby|perl|php|(ba|da|z)?sh)[\d.]*$")
"""Programs that stand only at system calls. Their own locks are not the server's, and which of their code runs depends
on things outside the run, such as the other files beside a script."""

RUNTIME: Final = re.compile(r"lib(python[\d.]*|node|jvm|ruby|perl|coreclr)[-.]")
"""The same as libraries of another program."""

SYSTEM_LIBRARY: Final = re.compile(
    r"(ld|lib(c|m|dl|rt|pthread|gcc_s|stdc\+\+|c\+\+|c\+\+abi|unwind|atomic|resolv|nss_\w+|systemd|icu\w+|z|zstd|lzma"
    r"|ssl|crypto|gnutls|gcrypt|\w*malloc\w*|[atl]san|ubsan|LLVM))[-.]|fips\."
)
"""Libraries without stall points. A thread stands before it calls them. Some check their own code for changes."""

GO_LIBRARY: Final = re.compile(
    r"(archive|bufio|bytes|cmp|compress|container|context|crypto|database|embed|encoding|errors|expvar|flag|fmt|hash"
    r"|html|internal|io|iter|log|maps|math|mime|net|os|path|reflect|regexp|runtime|slices|sort|strconv|strings|sync"
    r"|syscall|text|time|type|unicode|unique|vendor|weak)[./:]|go[/:]"
    r"|(google\.)?golang\.org/|go\.uber\.org/zap|go\.opentelemetry\.io/"
    r"|github\.com/(prometheus/client_|grpc-ecosystem/|(golang|gogo)/protobuf|sirupsen/logrus)"
)
"""The same for Go's own packages, and the common ones for RPC, logs and metrics."""

STANDARD: Final = re.compile(
    r"_ZN?K?(St|9__gnu_cxx|3std|4core|5alloc|\d+_\$LT\$(std|core|alloc)\.\.)|_ZL\d+__g|_R\w*?_(3std|4core|5alloc)"
)
"""The symbols of the standard libraries of C++ and Rust, as far as they are compiled into a program."""

SYNCHRONIZES: Final = re.compile(
    r"_*pthread_(mutex|rwlock|spin|cond)_\w*(lock|wait|signal|broadcast)$|sem_(post|\w*wait)$|(mtx|cnd)_|__atomic_"
    r"|_ZNSt(3__1)?\d+(\w*mutex|condition_variable|_Sp_locker)"
    r"|runtime\.(chansend|chanrecv|select|closechan|newproc)|sync\.\(\*(?!Pool)|sync/atomic\."
)

INPUT_OUTPUT: Final = re.compile(
    r"(p?read|p?write|recv|send|f?open|f?close|rename|unlink|f\w*sync|fflush|ftruncate)(v|at|from|to|msg)?(64)?$"
    r"|_ZNSt\d+basic_(filebuf|[io]?fstream)|os\.(\(\*File\)\.)?(Read|Write|Open|Create|Rename|Remove|Sync|Close)"
)
"""Files and sockets are shared too, so these calls count as locks do."""

PRIMITIVE: Final = re.compile(
    r"mutex|lock|atomic|sync|gthr|_Sp_count|shared_(ptr|count)|drop_in_place|3fmt|3sys\d(?!back)"
)
"""The parts of a standard library whose callers have the points. Other parts may have the server's code inlined."""
OWN_NAME: Final = 48
"""So many characters of a symbol are searched for these. The rest names the types of its arguments."""

GO_INTERNAL: Final = re.compile(r"runtime\.(panic|morestack|duff|gcWrite|defer)")
"""Go calls these in ways of its own, so no goroutine stands before them."""


def without_hash(symbol: str) -> str:
    """The symbol without the parts that Rust's compiler changes from build to build."""
    return re.sub(r"17h[0-9a-f]{16}(?=E)|\.llvm\.\d+$", "", symbol)
