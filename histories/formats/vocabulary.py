"""Known operation names, status tokens, null tokens and database error messages.

An operation's *kind* is the name that models use for it. A *token* is a recorded status or response. It means `ok`,
`fail` (definitely no effect), `info` (unknown outcome), `absent` (key not found) or `null` (no value).
"""

import re
from collections.abc import Collection, Iterable
from functools import lru_cache
from typing import Final
from unicodedata import normalize

from ..operation import ACQUIRES, RELEASES
from .error_texts import hints_at_missing, is_missing


def words(text: str) -> frozenset[str]:
    """Split a space-separated list into a set."""
    return frozenset(text.split())


NEMESIS: Final = "nemesis"  # The process name of fault events.
CONNECT_ERROR: Final = "connect-error"  # The event type of a client that could not connect.

OPERATIONS: Final = {
    "read": "r rd smembers members elements load fetch query lookup select retrieve balances getbalances readbalances",
    "write": "w wr set store update upsert overwrite",
    "delete": "del hdel remove erase evict unset deleteobject",
    "cas": "compareandset compareandswap compareandexchange compareexchange cmpxchg setifequal conditionalput",
    "create": "setnx hsetnx putifabsent setifabsent putifnotexists setifnotexists createifabsent "
    "createonly putifnonematch",
    "put-if": "putif putifmatch",
    "delete-if": "deleteif deleteifmatch",
    "exchange": "getset getandset getandput xchg",
    "add": "sadd",
    "inc": "increment incr incrby incrementby incrementandget addandget incandget addfetch increase",
    "decr": "decrement dec decrby decrementby decrementandget decrease",
    "fetch-add": "fetchadd fetchandadd getandadd getandincrement faa",
    "enqueue": "enq offer rpush send produce pushback addlast offerlast",
    "dequeue": "deq poll lpop receive recv consume popfront pollfirst removefirst shift",
    "acquire": ACQUIRES,
    "release": RELEASES,
    "txn": "transaction tx",
    "transfer": "move pay sendmoney",
    "get": "getnowait hget getobject",
    "put": "putnowait hset putobject",
    **dict.fromkeys(("append", "drain", "generate", "push", "pop", "take", "insert", "compare-exchange"), ""),
}
"""The aliases of each operation kind."""

VAGUE_ALIASES: Final = {"read": words("snapshot audit current total value list"), "write": words("assign save")}
"""Names that are reads or writes only if the file has no others. Otherwise, they may be admin operations."""

PUT_AND_GET: Final = {"queue": {"put": "enqueue", "get": "dequeue"}, "stack": {"put": "push", "get": "pop"}}
"""The kinds of `put` and `get` on Python's `Queue` and `LifoQueue`."""

_SET_ALIASES: Final = {
    **dict.fromkeys(words("add sadd insert"), "add"),
    **dict.fromkeys(words("remove srem discard erase delete del"), "remove"),
    **dict.fromkeys(words("contains has member ismember sismember includes"), "contains"),
}

_SIZE_ALIASES: Final = {
    **dict.fromkeys(words("size qsize getsize queuesize len llen length getlength queuelength count depth"), "size"),
    **dict.fromkeys(words("isempty empty"), "is-empty"),
}

MAX_TOKEN_CHARS: Final = 2_000
"""The number of characters of a string that are searched for known tokens. A value may have megabytes."""

REDIS_HASH_COMMANDS: Final = words("hget hset hsetnx hdel")
"""The commands of Redis whose object is a field of a key."""

REMOVING_READS: Final = words("dequeue pop take drain")
READ_OPS: Final = REMOVING_READS | words("read get peek list scan size is-empty contains range generate")
READ_ONLY_OPS: Final = READ_OPS - REMOVING_READS - {"generate"}
WRITE_OPS: Final = words("write put append add enqueue insert push exchange create put-if")
COUNTER_OPS: Final = words("inc decr fetch-add")
COMPARING: Final = words("cas compare-exchange")
CONDITIONAL: Final = words("create put-if delete-if")
REFUSABLE: Final = CONDITIONAL | words("cas acquire release transfer")
MUTATING_OPS: Final = WRITE_OPS | COUNTER_OPS | COMPARING | REFUSABLE | {"delete"}
"""Groups of operation kinds. Reads need a response, writes need an input, and `REFUSABLE` ones may be rejected."""
NEED_A_KEY: Final = COUNTER_OPS | {"append"}
"""The updates that a store such as memcached rejects if the key is missing."""

UNITS: Final = {"ns": 1, "us": 10**3, "ms": 10**6, "s": 10**9}
_UNIT_ALIASES: Final = {
    **dict.fromkeys(words("ns nsec nano nanos nanosecond nanoseconds"), "ns"),
    **dict.fromkeys(words("us μs usec micro micros microseconds"), "us"),
    **dict.fromkeys(words("ms msec milli millis milliseconds"), "ms"),
    **dict.fromkeys(words("s sec secs seconds"), "s"),
}

INVOKE: Final = words(
    "invoke invoked invocation call called calling start started starting begin begun request requested req send sent "
    "issue issued submit submitted schedule scheduled dispatch dispatched enter entered initiated inv"
)
LOCK_HELD_TOKENS: Final = words(
    "busy locked held taken occupied denied notacquired notlocked wouldblock alreadylocked alreadyheld inuse"
)
"""Responses to an acquire that did not get the lock."""

UNSPECIFIC: Final = words("error err errored exception fail failed failure false no n")
"""Tokens that report a failure without a cause."""

_WORDS: Final = {
    "ok": "ok okay success succeeded successful return returned returns ret response resp reply complete completed "
    "completion done end ended finish finished ack acked acknowledged committed commit applied stop stopped exit "
    "exited executed accepted stored swapped true yes y found hit created updated written deleted acquired granted "
    "released unlocked removed noerror noerr good passed fulfilled confirmed persisted saved served incremented "
    "exchanged erased 00000",
    "fail": "rejected reject refused aborted abort notapplied notstored rollback rolledback fail failed failure "
    "conflict mismatch preconditionfailed invalidargument failedprecondition alreadyexists permissiondenied "
    "unauthenticated outofrange version versionmismatch versionconflict wrongversion staleversion badversion "
    "insufficientfunds casfailed casmismatch denied declined",
    "info": "info unknown indeterminate ambiguous maybe pending open crash crashed lost err errored cancelled canceled "
    "disconnected interrupted notfinished inflight running false no n deadlineexceeded eof uncertain indoubt "
    "unresolved hung unanswered",
    "absent": "nokey notfound keynotfound nosuchkey keydoesnotexist missingkey keymissing keyerror empty queueempty "
    "emptyqueue miss missing absent novalue noentry norows nonode enoent nosuchelement",
    "null": "nil null none undefined nothing na nan",
}
_MEANINGS: Final = {word: meaning for meaning, text in _WORDS.items() for word in text.split()}
_KIND_BY_ALIAS: Final = {other: ours for ours, others in OPERATIONS.items() for other in (ours, *others.split())}
# As in `OpRead`, `kRead`, `ErrNoKey` and `ReadRequest`, after normalization.
_AFFIX: Final = r"^(?:op|k|err)(?=..)|(?<=...)(?:op|operation|request|req|command|cmd)$"

FAILURE: Final = (
    r"(?i)\b(?:fail(?:ed|ure)?|\w*timed?[ _-]?out|\w*error|\w*exception|rejected|refused|aborted|unavailable|deadline"
    r"|gave up|outcome unknown|no (?:answer|reply|response)|connection (?:reset|closed|lost)|broken pipe|^err)\b"
)
"""The part of a sentence which reports that something went wrong."""

UNMET: Final = (
    r"(?i)^(?:HTTP\S* (?:Error )?)?412\b|precondition.?failed|conditional.?check.?failed|condition.?not.?met"
    r"|(?:^|version|tag|generation|revision).?mismatch|(?:already|key|node).?exists|(?:bad|wrong|stale).?version"
)
"""Matches a response that reports an unmet write condition."""

BOUNDARIES: Final = {
    "begin": words("begin start starttransaction begintransaction begintxn txnbegin starttxn begintx"),
    "commit": words("commit committransaction committxn txncommit committx"),
    "rollback": words("rollback abort aborttransaction aborttxn txnabort aborttx rollbacktxn rollbacktx"),
}
SCANNING: Final = words("scan range getrange")
"""The names of statements that begin or end a transaction, and of range reads."""

REFUSED: Final = (
    r"(?i)serializ|deadlock|conflict|duplicate (?:key|entry)|violat|abort|roll(?:ed)?[ _]?back|\bnot[ _]?committed"
)
UNSURE: Final = r"(?i)time[d _-]*out|connection|unknown|indeterminate|ambiguous|^info$"
DUPLICATE: Final = r"(?i)duplicate|unique.?(?:constraint|violation)|already.?exists|\b(?:1062|23505)\b"
"""These match database errors that mean, respectively, a definite failure, an unknown outcome and a duplicate key."""

NO_ROWS: Final = (
    r"(?i)\bno (?:rows? (?:in result|(?:was |were )?(?:found|returned))|data found|entity found)|returned no rows"
    r"|NoRows|NoResult|RowNotFound|RecordNotFound|NoDataFound|EmptyResult|matching query does not exist|ORA-01403"
)
MAYBE_NO_ROWS: Final = r"(?i)\bno (?:such )?(?:row|record|result|data|match|key)|not.?found|does.?not.?exist|empty"
"""Driver errors that report an empty result, and words in other errors that may do so."""

NOTICE: Final = (
    r"(?is)(?!.*\b(?:error|fatal|panic)\b)\W*(?:(?:sql ?)?warn(?:ing)?\b|(?:notice|note|info|hint|log) ?[:(])"
)
"""Matches the start of a notice or warning that a database sends along with a result."""

_SQL_STATES: Final = r"(?:40001|40P01|25P02|23505|55P03)\b"
_ROLLBACK_SCOPES: Final = {
    "transaction": r"deadlock found|record has changed since last read|^\W*(?:error |code |errno )?(?:1213|1020)\b",
    "statement": r"duplicate entry|lock wait timeout exceeded|constraint failed|database (?:table )?is locked"
    r"|SQLITE_BUSY|^\W*(?:error |code |errno )?1062\b|transaction within a transaction"
    r"|already a transaction in progress",
    "until the end": r"could not serialize|deadlock detected|violates \w+(?:[ -]\w+)? constraint|transaction is aborted"
    r"|canceling statement due to|could not obtain lock|SerializationFailure|UniqueViolation|DeadlockDetected"
    r"|InFailedSqlTransaction|LockNotAvailable|restart transaction|TransactionRetry|TransactionContext Error"
    rf"|(?:^\W*(?:error:? )?|(?:sql.?state|code)\W*){_SQL_STATES}|[(\[]{_SQL_STATES}[)\]]",
}
"""Error patterns by rollback scope.

`transaction` has MariaDB's errors that end a transaction; `statement` has its other errors and SQLite's; `until the
end` has PostgreSQL's, CockroachDB's and DuckDB's. The first match wins, because MariaDB's drivers also report SQLSTATE
40001 for a lock wait timeout.
"""

_COUNT: Final = (
    r"(?i)(?:insert \d+|update|delete|select) (\d+)|(?:query ok, )?\(?(\d+) rows?(?:\(s\))?"
    r"(?: affected| in set| selected| returned| updated| deleted| inserted)?\)?\.?(?: \([\d.]+ sec\))?"
    r"|(?:empty set|\(?no rows(?: selected| returned)?\)?)(?: \([\d.]+ sec\))?"
)

_GENERIC: Final = words(
    "op operation kv key value val object item entry record row data register all status code result"
)
"""Parts of a name that add nothing to it, as in `GetObject` and `STATUS_OK`."""


def parts_of(name: str) -> list[str]:
    """Split a name into lowercase words."""
    parts = re.findall(r"[A-Z]+(?![a-z])|[A-Z]?[^\W\d_A-Z]+|[0-9]+", normalize("NFKC", name[:MAX_TOKEN_CHARS]))
    return [part.lower() for part in parts]


@lru_cache(4096)
def normalize_name(name: str) -> tuple[str, str]:
    """Return the lowercase name without punctuation, namespace or unit suffix, and that time unit (or "")."""
    parts = parts_of(name.rpartition("/")[2])
    unit = _UNIT_ALIASES.get(parts[-1], "") if len(parts) > 1 else ""
    return "".join(parts[:-1] if unit else parts), unit


def stems(text: str) -> tuple[str, str, str]:
    """Normalize a name such as `OpType.READ_OP` in three ways: whole, without affixes, and without generic parts."""
    text = text[:MAX_TOKEN_CHARS]
    constant = re.fullmatch(r"<?(?:[A-Za-z_]\w*(?:\.|::))+(\w+)(?:: [^>]*>)?", text)
    text = constant[1] if constant else text.replace("/", "")
    name = normalize_name(text)[0]
    return name, re.sub(_AFFIX, "", name), "".join(part for part in parts_of(text) if part not in _GENERIC)


@lru_cache(4096)
def operation(f: str) -> str:
    """Return the operation's kind, such as `write` for `SET`. An unknown name is returned unchanged."""
    return f if f in OPERATIONS else next(filter(None, map(_KIND_BY_ALIAS.get, stems(f.rpartition("/")[2]))), f)


def set_operations(functions: Iterable[str]) -> dict[str, str]:
    """Return each operation's kind if they belong to a set with `remove` or `contains`, and otherwise {}."""
    names = {f: next(filter(None, map(_SET_ALIASES.get, stems(f))), operation(f)) for f in functions}
    kinds = {*names.values()}
    has_changes = "add" in kinds or kinds >= {"remove", "contains"}
    if not has_changes or not kinds <= {"add", "remove", "contains", "read", "get"}:
        return {}
    # Key-value stores also have `insert`, `add` and `delete`.
    normalized = {normalize_name(f)[0] for f in names}
    removes_elements = bool(normalized & {"srem", "discard"}) or normalized >= {"add", "remove"}
    return names if "contains" in kinds or removes_elements else {}


def size_queries(functions: Collection[str]) -> dict[str, str]:
    """Return the kind of each operation that asks for the size of a queue or stack, such as `len` beside `dequeue`."""
    if REMOVING_READS.isdisjoint(map(operation, functions)) and "enqueue" not in map(operation, functions):
        return {}
    return {f: kind for f in functions if (kind := next(filter(None, map(_SIZE_ALIASES.get, stems(f))), None))}


@lru_cache(4096, typed=True)
def known_meaning(value: object) -> str | None:
    """Return the usual meaning of a token, boolean or HTTP status (see `field_mapping.MEANINGS`), or None.

    Any other text that reports a failure, such as `StoreError`, is indeterminate.
    """
    meaning = _listed_meaning(value)
    if meaning or not isinstance(value, str):
        return meaning
    return "info" if re.search(FAILURE, f"{_excerpt(value)}, {' '.join(parts_of(value))}") else None


def is_known_word(value: object) -> bool:
    """Return whether this is a listed failure token, such as `rejected` or `ErrMaybe`.

    `unknown key` only contains one.
    """
    meaning = _listed_meaning(value)
    if meaning == "info" and isinstance(value, str):
        return any(map(_MEANINGS.get, stems(value)[:2]))
    return meaning in ("fail", "info") and not hints_at_missing(value)


def _excerpt(text: str) -> str:
    """Both ends of a long text, because a traceback has its error at one of them."""
    return text if len(text) <= MAX_TOKEN_CHARS else f"{text[: MAX_TOKEN_CHARS // 2]} {text[-MAX_TOKEN_CHARS // 2 :]}"


def _http_meaning(status: int) -> str:
    if status < 300:
        return "ok"
    if status in (404, 410):
        return "absent"
    is_standard = 400 <= status <= 431 or status == 451  # Proxies use other codes, such as 444, for lost connections.
    is_rejected = is_standard and status not in (408, 425)  # Request Timeout, Too Early
    return "fail" if is_rejected else "info"


def _listed_meaning(value: object) -> str | None:
    if value is None or value in ("", "-"):
        return "null"
    if isinstance(value, bool):
        return "ok" if value else "info"  # `ok: false` does not rule out a timeout.
    if isinstance(value, int) and 200 <= value < 600:
        return _http_meaning(value)
    if not isinstance(value, str):
        return None

    value = _excerpt(value)
    if status := re.fullmatch(r"(?:HTTP\S* )?([2-5]\d\d)(?: [A-Za-z -]+)?", value):
        return known_meaning(int(status[1]))
    if is_missing(value):
        return "absent"
    if re.search(r"(?i)[:(].*(?:timed?[ _-]?out|deadline)", value):  # as in `failed: timeout`
        return "info"
    if re.search(r"(?i)\b(?:rejected|not applied|rolled back|(?:transaction|txn) aborted)$", value):
        return "fail"

    # The error's name: `Aborted` in gRPC's `code = Aborted`, in `Aborted(...)` or in `Aborted: ...`.
    head = re.search(r"\bcode = (\w+)", value) or re.match(r"([^(:]+)(?:\(|: )", value)
    head = None if head and stems(head[1])[0] in UNSPECIFIC else head  # In `failed: reason`, only the reason matters.
    name, *shorter = stems(value)
    shorter = [form for form in shorter if form not in ("no", "n")]  # `no value` is not a rejection.
    meanings = filter(None, map(_MEANINGS.get, (name, *shorter, *(stems(head[1]) if head else ()))))
    return next(meanings, None)


@lru_cache(4096)
def rollback_scope(error: str) -> str | None:
    """Return how much a database error rolls back, or None if the message is not known.

    The scope is the `statement` or the `transaction`. PostgreSQL also rejects all statements `until the end` of it.
    """
    return next(
        (scope for scope, pattern in _ROLLBACK_SCOPES.items() if re.search(pattern, error, re.IGNORECASE)), None
    )


@lru_cache(4096)
def count_in(text: str) -> int | None:
    """Return the row count in a response such as `UPDATE 2`, `(0 rows)` or `Empty set`, or None for other text."""
    found = re.fullmatch(_COUNT, text.strip())
    return int(found[1] or found[2] or 0) if found else None


def is_blank(value: object) -> bool:
    """Whether the value is null, or a known word for null."""
    return value is None or (type(value) is str and value[:MAX_TOKEN_CHARS].lower().strip("<>()") in _BLANK)


_BLANK: Final = words(_WORDS["null"]) | {"", "-", "n/a"}
