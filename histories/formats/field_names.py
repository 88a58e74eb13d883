"""Known names of fields. A name only suggests a meaning: the values in the field must fit it too.

A *meaning* is a field's role, as in `--fields MEANING=NAME`. Names are compared in *normal form*: lowercase, without
punctuation or a time unit, so `Start_Time_ms` is `starttime`. No name suggests a meaning whose list is empty.
"""

import re
from collections.abc import Iterable, Mapping
from functools import lru_cache
from typing import Final

from .vocabulary import normalize_name, parts_of, words

PARTIAL_MATCH_RANK: Final = 1000
"""The rank of a meaning that only a part of the name suggests."""

_TIME_TEMPLATES: Final = (
    "{}time {}at {}ts {}timestamp {}instant {}utc {}seq {}index {}idx {}tick t{} ts{} time{} timestamp{}"
)
_MONOTONIC_TEMPLATES: Final = "{}mono {}monotonic {}monotime {}perf mono{} monotonic{} perf{}"
_VALUE_TEMPLATES: Final = "{}value {}val value{} val{}"


def _expand_templates(forms: str, verbs: str) -> str:
    return " ".join(form.format(verb) for verb in verbs.split() for form in forms.split())


NAMES: Final[dict[str, str]] = {
    "type": "type event phase kind stage eventtype eventkind action status state op msg message what ph",
    "f": "f op operation function func fn fun action method command cmd optype opname opkind operationtype verb type "
    "kind operationname isread iswrite call name rpc api procedure opcode",
    "client": "client process clientid processid proc worker workerid session sessionid thread threadid actor caller "
    "user goroutine tid pid clientname who conn connection vu threadname fiber coroutine agent requester issuer sid",
    "key": "key k register reg object obj variable var item account lock lockname resource path keyname queue "
    "opkey operationkey url uri",
    "source": "from src source fromaccount sender payer debit debitaccount",
    "target": "to dst dest destination target toaccount receiver recipient payee credit creditaccount",
    "amount": "amount amt sum money cents quantity",
    "time": "t time timestamp ts at when clock eventtime timens",
    "call": _expand_templates(_MONOTONIC_TEMPLATES, "call invoke start begin")
    + " call called invoke invoked invocation start started begin began begun t0 issued sent inv "
    "enter entered submitted "
    + _expand_templates(
        _TIME_TEMPLATES,
        "call called invoke invoked invocation start started begin began begun issue issued sent request req "
        "submit submitted inv requested enter entered opened",
    )
    + " sendtime sendts starttimeunix request from",
    "return": _expand_templates(_MONOTONIC_TEMPLATES, "return response end finish complete")
    + " return returned end ended complete completed completion finish finished t1 received stop exit exited acked "
    + _expand_templates(
        _TIME_TEMPLATES,
        "return returned ret end ended complete completed completion finish finished receive received stop "
        "stopped response resp res reply done ack acked responded replied exit exited commit committed closed",
    )
    + " endtimeunix to ret response resp res",
    "duration": "duration dur latency elapsed took rtt responsetime roundtrip spent",
    "rounded": "",
    "retry": "",
    "expected": "expected expect old oldvalue prev previous compare cmp expectedvalue from",
    "new": "new newvalue desired swap update replacement to next",
    "outcome": "outcome status fate verdict disposition ok success succeeded successful state completed result "
    "statuscode httpstatus httpcode grpcstatus responsecode code ack acked acknowledged response resp reply answer "
    "output out res ret retval returned",
    "input": "in input inputs arg args argument arguments param params parameters argv request req written wrote sent "
    + _expand_templates(_VALUE_TEMPLATES, "in input arg param sent write written req request put set")
    + " opval payload body amount delta increment addend by step new newvalue",
    "output": "out output outputs result results answer returnvalue retval ret return response resp res reply returned "
    + _expand_templates(
        _VALUE_TEMPLATES, "out output read resp response result reply return returned ret received observed got get"
    )
    + " read received observed actual got granted acquired gotlock lockacquired lockgranted obtained locked members "
    "elements balances previous",
    "value": "value val v values data content contents element elem item opvalue operationvalue some",
    "error": "error err exception exc errormessage errmsg reason cause failure "
    "threw thrown raised errno problem rc exit exitcode errcode errorcode",
    "remark": "msg message level logged note notes comment comments remark remarks",
    "found": "found exists present hit",
    "swapped": "swapped exchanged applied matched replaced",
    "unknown": "unknown timedout timeout indeterminate ambiguous crashed",
    "version": "version ver tversion",
    "versionfound": "versionfound",
    "ifmatch": "ifmatch ifgenerationmatch ifetag ifversion ifrevision "
    + _expand_templates("expected{}", "etag tag generation version revision rev"),
    "ifabsent": "ifnonematch ifabsent ifnotexists onlyifabsent createonly nx",
    "tag": "",
    "fence": "fence fencingtoken fencetoken",
    "node": "node server host replica endpoint nodeid serverid",
    "index": "index idx seq seqno sequence sequencenumber order position i lineno",
    "initial": "initial initialvalue initialstate initially init initvalue initstate startvalue",
    "id": "id opid operationid operation callid requestid reqid rid correlationid uuid invocationid",
}
"""The field names for each meaning, most likely first. An ambiguous name gets the first meaning that its values fit."""

RANKS: Final = {
    meaning: {name: rank for rank, name in reversed(list(enumerate(names.split())))} for meaning, names in NAMES.items()
}
"""Meaning -> name -> rank. A lower rank is more likely."""

STANDARD_NAMES: Final = words("process client clientid f op operation key value in out input output call return")
"""Names that take precedence over other names with the same meaning."""

UNRESOLVED: Final = "unresolved"
"""The column of `History.to_pandas` that keeps a history inconclusive."""
EXPORTED_COLUMNS: Final = frozenset(
    ("index", "process", "f", "key", "input", "output", "outcome", "call", "return", "invoked")
)
"""The columns that identify a frame produced by `to_pandas`."""

TABLES: Final = words("table tablename collection")
NAMESPACES: Final = TABLES | words("bucket namespace keyspace schema")
NUMBERED_NAMESPACES: Final = words("db database run runid runno trial seed test testname")
"""Namespace fields. The same key in two namespaces identifies two objects."""

MACHINES: Final = words("hostname machine machineid pod podname container containerid vm clienthost clientnode")
"""Machine fields. The same client id on two machines identifies two clients."""

IGNORABLE_FIELDS: Final = words(
    "logger format timeout traceid spanid trace span link retries retry attempt attempts module metadata meta tags "
    "labels unnamed0 date leader isleader cached isretry requestid reqid opid latency duration elapsed took "
    "clockoffsets debug via generator context pure etag revision tries hops ttl logged"
)
"""Fields that no verdict depends on, once the times of operations are known."""

CONTEXT_FIELDS: Final = words(
    "region zone az dc datacenter rack site peer coordinator phase stage fault nemesis chaos severity consistency "
    "bytes size len length scenario suite build tags remote upstream served redirects try inflight"
)
"""Fields that say where and how an operation ran. They name no object."""

MAYBE_KEYS: Final = words("key entity doc document row cell record pk znode name set")
"""Names of keys that may also name something else. They count if no other field is the key, and their values fit."""

MAYBE_VALUES: Final = words("item object obj sent received")
"""Names of values that are also names of keys or times. They hold values only if some operation has none."""

TAGS: Final = words("etag tag generation version versionid revision modrevision rev resourceversion")
"""Names of object version tags. They are used only together with conditional writes."""

ARGUMENT_LISTS: Final = words("args arguments params parameters argv")
"""Names of lists with all arguments of an operation."""

STATEMENT_NAMES: Final = {
    "txn": words("txn txnid tx txid trx trxid xid xact xactid transaction transactionid"),
    "f": words("sql statement stmt query"),
    "low": words("low lo from lower startkey fromkey min"),
    "high": words("high hi to upper endkey tokey max"),
    "where": words("where predicate filter"),
    "table": NAMESPACES,
    "rows": words("rows rowcount affected rowsaffected affectedrows numrows nrows updatecount"),
    "input": words("bindings binds bind bindvars"),
}
SQL_NAMES: Final = {"rows": words("count changes"), "outcome": words("tag commandtag statusmessage")}
"""Additional field names for each meaning in statement logs. `SQL_NAMES` applies only to SQL logs."""

QUALIFIERS: Final = words("limit offset ifmatch ifnonematch condition")
"""Fields that modify a statement in a way that transaction steps cannot express."""

MAX_MEAN_TRANSACTION_SIZE: Final = 50
"""If more operations than this share a value on average, it identifies a test phase or a session, not a transaction."""

_TRANSACTIONS: Final = words("txn tx trx xid txid txnid xact transaction")

_NESTED_MEANINGS: Final[Mapping[str, Mapping[str, str]]] = {
    "client": {"id": "client"},
    "input": {"value": "input", "output": "input", "type": "f", "time": "call"},
    "output": {"value": "output", "input": "output", "version": "versionfound", "time": "return", "type": "outcome"},
    "call": {"time": "call", "value": "input"},
    "return": {"time": "return", "value": "output", "type": "outcome"},
}
"""How the meaning of a name changes inside another field: `request.value` is the input."""


def stem(field: str) -> str:
    """The last part of the field's name, in normal form."""
    return normalize_name(field.rpartition(".")[2])[0]


def base_name(field: str) -> str:
    """Return the stem without a suffix such as `id` or `name`: `row` for `row_id`."""
    *parts, last = parts_of(field.rpartition(".")[2]) or [""]
    return "".join(parts) if parts and last in ("id", "no", "nr", "num", "number", "name", "idx") else stem(field)


def names_transaction(field: str) -> bool:
    """Whether a part of the name is a word for a transaction."""
    return not _TRANSACTIONS.isdisjoint(parts_of(field))


def names_sessions(client: str) -> bool:
    """Whether the name of a client field leaves nothing to guess, unlike `pid` or `worker`."""
    return stem(client).startswith(("client", "process", "session"))


def may_number_requests(client: str) -> bool:
    """Whether a client field may only number requests.

    `tid` is a thread or a transaction, a script has a new `pid` for each command, and `id` may be anything.
    """
    field = client.rpartition("+")[2]  # In `host+thread`, the last part tells the clients apart.
    return stem(field) in ("tid", "pid") or "client" not in candidate_meanings(field)


def fields_suggesting(meaning: str, fields: Iterable[str]) -> list[str]:
    """The fields whose names suggest the meaning, the likeliest first."""
    return sorted(
        (field for field in fields if meaning in candidate_meanings(field)),
        key=lambda field: candidate_meanings(field)[meaning],
    )


@lru_cache(4096)
def candidate_meanings(field: str) -> Mapping[str, int]:
    """The meanings that the name suggests, each with a rank. The lowest rank is the likeliest."""
    *outer, name = (normalize_name(part)[0] for part in field.split("."))
    name = re.sub("^(?:is|was|has)(?=ok$|succe|found|present|swapped|applied|error|time)", "", name)
    # Each level of nesting makes a meaning less likely: `key` ranks before `meta.key`.
    meanings = {meaning: ranks[name] + 100 * len(outer) for meaning, ranks in RANKS.items() if name in ranks}

    # If the whole name is unknown, try its parts.
    first, *rest = parts_of(field.rpartition(".")[2]) or [""]
    if not meanings and rest and first in ("request", "req", "input", "response", "resp", "reply", "output"):
        # A table has `request_key` for `request.key`.
        return candidate_meanings(".".join((*outer, first, "_".join(rest))))
    if not meanings and re.search("(?:^err|error|exception|fail(?:ure)?)(?:reason|msg|message|text|type|kind)?$", name):
        meanings = {"error": PARTIAL_MATCH_RANK}
    if not meanings and re.search("(?:status|outcome|code|sqlstate)$", name):
        meanings = {"outcome": PARTIAL_MATCH_RANK}
    # `lock_id` may name a request, and `item_id` a value.
    if not meanings and base_name(field) not in ("lock", "item", "user"):
        meanings = {
            meaning: PARTIAL_MATCH_RANK for meaning in ("client", "key", "node") if base_name(field) in RANKS[meaning]
        }
        ends = [m for m in ("source", "target", "amount") if rest and rest[-1] in RANKS[m]]  # `withdraw_from`
        meanings |= dict.fromkeys(ends, PARTIAL_MATCH_RANK)

    # The innermost enclosing field with a known role applies.
    inside = next(
        (
            _NESTED_MEANINGS[meaning]
            for holder in reversed(outer)
            for meaning in _NESTED_MEANINGS
            if holder in RANKS[meaning]
        ),
        {},
    )
    return {inside.get(meaning, meaning): rank for meaning, rank in reversed(meanings.items())}
