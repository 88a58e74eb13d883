"""The words of independent recorders, the likeliest first, and others that are held back.

Nothing that reads histories is to copy the words held back: they show how it does with names that it has never seen.
"""

from collections.abc import Mapping, Sequence
from typing import Final

type Words = Mapping[str, Sequence[str]]


def _split(**words: str) -> Words:
    return {meaning: text.split() for meaning, text in words.items()}


FIELDS: Final = _split(
    client="client process client_id proc worker worker_id thread session thread_id process_id actor user vu caller "
    "client_name connection fiber coroutine",
    f="op operation f action method type command op_type cmd function kind name verb",
    key="key k register object item obj resource var path lock account entity doc cell row record",
    input="input in arg value args argument val written request payload data new_value write_value",
    answer="output out result value response ret answer returned read_value res reply observed value_read",
    value="value val v data element",
    expected="expected expect old old_value prev from compare",
    new="new new_value desired swap update to",
    source="from src source from_account debit_account sender",
    target="to dst dest target to_account credit_account receiver",
    amount="amount amt value sum delta",
    outcome="status outcome result success ok state status_code code",
    error="error err exception reason error_message",
    phase="type event phase kind stage event_type",
    id="id op_id operation_id request_id call_id seq",
    time="time ts timestamp t at",
    duration="duration latency elapsed took rtt",
    request="request req args params input op data",
    response="response resp result reply output",
)
"""What fields are called, by what they mean."""

HELD_FIELDS: Final = _split(
    client="citizen task strand minion patron originator driver owner robot",
    f="deed errand what verb_name activity instruction",
    key="thing target leaf box shelf bin subject unit",
    input="supplied given stored tendered asked_for cargo",
    answer="gleaned seen fetched came_back harvest found_value",
    value="stuff datum figure",
    expected="was if_equals precondition",
    new="becomes then successor",
    source="sponsor origin giver debtor",
    target="creditor beneficiary taker winner",
    amount="units pennies coins",
    outcome="ruling upshot resolution conclusion ended_as",
    error="trouble hitch complaint",
    phase="moment edge half leg",
    id="ticket corr token_id nonce",
    time="tock epoch_ns instant stamp",
    duration="cost service_time wait lasted",
    request="ask question call_info",
    response="told feedback answer_info",
)

TIMES: Final = (
    ("start", "end"),
    ("call", "return"),
    ("invoke", "complete"),
    ("start_time", "end_time"),
    ("begin", "end"),
    ("invoked_at", "completed_at"),
    ("t0", "t1"),
    ("started", "finished"),
    ("call_time", "return_time"),
    ("start_ts", "end_ts"),
    ("sent", "received"),
    ("request_time", "response_time"),
    ("start", "finish"),
    ("started_at", "ended_at"),
    ("invoke_time", "response_time"),
    ("begin_ts", "end_ts"),
    ("inv", "res"),
    ("issued", "acked"),
)
"""What the two times of an operation are called."""
HELD_TIMES: Final = (
    ("onset", "leave"),
    ("opened", "closed"),
    ("departed", "arrived"),
    ("tic", "toc"),
    ("before", "after"),
    ("since", "until"),
    ("asked_at", "told_at"),
    ("up", "down"),
    ("first", "last"),
    ("launch", "landing"),
)

FUNCTIONS: Final = _split(
    read="read get r load fetch READ Read GET query",
    get="get GET Get read fetch lookup",
    write="write put set w store WRITE Write SET update",
    put="put PUT Put set write SET",
    delete="delete DELETE del remove Delete DEL",
    cas="cas CAS compare_and_set compareAndSwap compare-and-swap CompareAndSet cmpxchg",
    inc="inc increment incr INCR Increment",
    plus="add incrby increment_by Add ADD incr",
    add="add Add ADD insert sadd",
    decr="decr dec decrement DECR",
    enqueue="enqueue enq offer Enqueue ENQUEUE send",
    dequeue="dequeue deq poll Dequeue DEQUEUE receive",
    acquire="acquire lock Lock ACQUIRE tryLock try_acquire",
    release="release unlock Unlock RELEASE",
    transfer="transfer Transfer TRANSFER move pay",
)
"""What operations are called, by what they do."""
HELD_FUNCTIONS: Final = _split(
    read="peek inspect show",
    get="consult peek find",
    write="imprint rewrite record",
    put="deposit stash place",
    delete="drop forget wipe",
    cas="replace_if swap_if cond_write",
    inc="bump up tick",
    plus="raise_by grow plus",
    add="include join_in admit",
    decr="down lower_by shrink",
    enqueue="append_tail submit feed",
    dequeue="grab_next pull serve",
    acquire="grab enter_section seize",
    release="give_back leave_section let_go",
    transfer="wire remit shift_money",
)

OUTCOMES: Final = _split(
    ok="ok success OK done SUCCESS completed succeeded Ok ack committed",
    fail="fail rejected aborted failed conflict refused FAIL REJECTED",
    info="info timeout unknown TIMEOUT indeterminate timed_out Unknown ambiguous",
    read="found hit ok read",
    nothing="not_found miss none empty NotFound",
    changed="stored updated written created applied",
)
"""How operations ended. The last three are for recorders that have a word for each kind of operation."""
HELD_OUTCOMES: Final = _split(
    ok="fine sound obliged settled honoured",
    fail="spurned bounced vetoed turned_down",
    info="silent limbo adrift unsure vanished",
    read="present seen retrieved",
    nothing="void barren vacant",
    changed="landed lodged kept",
)

PHASES: Final = (
    ("invoke", ""),
    ("call", "return"),
    ("start", "end"),
    ("begin", "end"),
    ("request", "response"),
    ("req", "resp"),
    ("invoke", "complete"),
    ("Invoke", "Return"),
    ("B", "E"),
    ("call", "ret"),
    ("start", "finish"),
    ("send", "recv"),
    ("invocation", "response"),
)
"""What the two events of an operation are called; without a second word the outcome stands there."""
HELD_PHASES: Final = (("enter", "leave"), ("open", "close"), ("ask", "tell"), ("depart", "arrive"), ("go", "back"))

NOTHING: Final = ("null", "null", "", "nil", "N/A", "-", "none", "NULL", "None", "(nil)", "<nil>")
"""What stands for nothing; the first is null itself, where there is one."""
HELD_NOTHING: Final = ("naught", "~", "zilch", "--", "void", "blank")

ACKNOWLEDGEMENTS: Final[Sequence[str | bool]] = ("OK", True, "ok", "done", "stored", "ack", "success")
HELD_ACKNOWLEDGEMENTS: Final[Sequence[str | bool]] = ("fine", "received", "roger", "yep", "kept")
