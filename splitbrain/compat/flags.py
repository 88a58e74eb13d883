"""Flags that select the run behavior of earlier releases, apart from fault schedules, so that stored runs replay."""

from typing import Final

from msgspec import Struct
from msgspec.structs import replace


class CompatFlags(Struct, frozen=True):
    """Behavior that differs between planner versions. The defaults are the current behavior."""

    repeats_final_reads: bool = True
    probes_back_off: bool = True
    looks_for_roles_after_set_up: bool = True
    has_assertion_files: bool = True
    has_faults_of_services: bool = True
    reads_each_server: bool = True
    """Whether the final reads of a convergent set or counter each go to a different database server."""
    has_faithful_machine: bool = True
    """Whether traced programs have IPv6, the backoff of TCP, and the journal and write-back of ext4."""
    has_outages: bool = True
    """Whether faults wait for a failover, so that a run without `--time` can get longer."""
    has_aimed_runs: bool = True
    walks_nodes: bool = True
    """Whether a search of Python nodes or asyncio services includes quorum churn."""
    varies_node_search: bool = True
    """Whether that search also has the steps of bench/search/churn/variations.py, and chooses the workload."""
    rates_bodies: bool = True
    """Whether a store's response is a guess if only its status is declared, or only a word makes it an error."""
    sets_login_variables: bool = True
    """Whether simulated clients have variables such as SHELL and USER even if the caller lacks them."""
    confirms_responses: bool = True
    """Whether a declared store's warm-up reads back a value, and explicit requests must confirm guessed responses."""
    has_walk_triggers: bool = True
    """Whether some quorum churn runs of external programs wait for elections and commits instead of counting packets.
    """
    waits_for_blackout: bool = True
    """Whether crash-point injection that begins with a blackout stops no server before it."""
    tests_after_recovery: bool = True
    stops_at_symptoms: bool = True
    """Whether `stop_on_violation` also ends a run of simulated servers at a crash, or when liveness is lost."""
    guards_keys: bool = True
    """Whether each simulated server is read after a fault, before its keys are overwritten."""
    has_large_ids: bool = True
    """Whether `$ID` in application tests is large enough not to be mistaken for a count."""
    hides_bytecode: bool = True
    """Whether simulated servers see no `__pycache__` of their project."""
    holds_first_writes: bool = False
    """Whether a simulated server's writes at its start are delayed like writes that follow a send."""
    polls_back_off: bool = True
    """Whether the roles of simulated servers are polled less often while nothing happens."""
    deposes_by_writes: bool = True
    """Whether crash-point injection finds the leader and its successor by acknowledged writes, if roles are unknown."""
    runs_as_docker: bool = True
    """Whether an application has its host names and read-only volumes, and its tests the rules of Antithesis."""
    time_lifts_cap: bool = True
    """Whether an explicit `time` lifts the default cap on the number of operations."""
    counts_udp_ports: bool = True
    """Whether a simulated server counts as listening once it has bound its port for UDP."""
    reads_every_key: bool = True
    """Whether each key must be read after the faults: before a probe overwrites it, and in the final reads."""
    probes_every_key: bool = True
    """Whether a liveness probe is retried on the same key, and each written key must accept a write in the end."""
    keeps_losses_visible: bool = True
    """Whether transactional probes read a key before they overwrite it, and `eventual` has keys without deletes."""
    verifies_probe_writes: bool = True
    """Whether each client must commit a writing transaction after the faults, and the probes' own keys are read."""
    has_slow_transactions: bool = True
    """Whether the workloads `append` and `rw` include groups of small transactions, of which one pauses."""
    compares_all_data: bool = True
    """Whether the comparison of replicas covers etcd's latest revision and PySyncObj's registers."""
    operations_lift_time: bool = True
    """Whether an explicit number of `operations` lifts the default time limit."""
    triggers_select_roles: bool = True
    """Whether the `node` of a trigger supports `role:NAME` and `rest:N`."""
    separates_file_errors: bool = True
    """Whether `files.errors` and `files.full` skip a server that has the other fault."""
    clears_sync_flags: bool = True
    """Whether a service's descriptor loses O_SYNC when its number is reused for the same file."""
    inherits_every_stage: bool = True
    """Whether a Dockerfile stage passes on its settings even if it is empty, or is named in another letter case."""
    reports_aborts: bool = True
    """Whether a client reports that it aborted a test program. Otherwise the text of the error decides."""
    separates_file_systems: bool = True
    """Whether a simulated server's renames and links between its file systems fail without namespaces too."""
    tracks_file_copies: bool = True
    """Whether data from `sendfile`, `splice` and `copy_file_range` needs a sync on the simulated disk."""
    freezes_python_314_startup: bool = True
    """Whether the clock stays frozen while Python 3.14 and later load their modules, as with earlier versions."""
    cuts_power_in_first_run: bool = True
    """Whether the first run of a crash-point search without kills has a blackout."""
    stalls_syncs: bool = True
    """Whether a sync at a crash point may hang before the power fails."""
    runs_threads_during_syncs: bool = True
    """Whether a service's other threads can run, and respond, while one thread syncs."""
    requires_go_lock_count: bool = True
    """Whether goroutines are suspended only if the runtime's lock count can be checked."""
    skips_client_time: bool = True
    """Whether skipped time also advances the clients' clocks."""
    avoids_dequeue_timeouts: bool = True
    """Whether the workload `queue` keeps a backlog, and dequeues only when a response is likely."""
    requires_every_server: bool = True
    """Whether a workload that reads each server needs a client for each, to pass or to report a write as gone."""
    probes_spare_compared_keys: bool = True
    """Whether liveness probes write a separate key if the adapter compares its replicas."""
    has_strict_http: bool = True
    """Whether `Http` asks for uncompressed responses, and identifies a redirect's target only by host and port."""
    has_dense_search: bool = True
    """Whether a search has dense walks, varies the system's knobs, and gives some random runs five servers."""
    ends_stuck_recovery: bool = True
    """Whether a run of external servers ends once a whole liveness bound has passed without any success."""
    notices_exits_at_once: bool = True
    """Whether a simulated server's crash is handled when it occurs, instead of after the next response or fault."""
    seeds_openssl: bool = True
    """Whether OpenSSL's random numbers in a Python server depend only on the seed, and not on heap addresses."""
    upgrades_gracefully: bool = True
    """Whether an upgrade uses a server's stop signal and grace period, instead of SIGTERM and the fault's duration."""
    records_exits_at_once: bool = True
    """Whether a crash that needs no restart is recorded when it occurs, instead of when the server's processes end."""
    scans_logs: bool = True
    """Whether a report in a server's log, such as a recovered panic, is a crash."""
    inherits_shutdown: bool = True
    """Whether a group's stop signal and grace period default to those of its adapter."""
    infers_leader: bool = True
    """Whether the responses of a declared store give its servers their roles."""
    rotates_search: bool = True
    """Whether a search follows bench/search/rotation.py, has hot-key runs, and keeps its strategies in an upgrade."""
    bounds_early_heal: bool = True
    """Whether the live check of `heal_on_violation` soon leaves an expensive key to the final check."""
    reads_zookeeper_with_write: bool = True
    """Whether the client for a running or Compose ZooKeeper defaults to `reads=with-write`, instead of `sync`."""


_PLANNER_9: Final = CompatFlags(
    scans_logs=False,
    inherits_shutdown=False,
    upgrades_gracefully=False,
    records_exits_at_once=False,
    infers_leader=False,
    rotates_search=False,
    bounds_early_heal=False,
    reads_zookeeper_with_write=False,
)
_PLANNER_8: Final = replace(
    _PLANNER_9,
    seeds_openssl=False,
    has_dense_search=False,
    has_strict_http=False,
    ends_stuck_recovery=False,
    notices_exits_at_once=False,
    probes_spare_compared_keys=False,
    requires_every_server=False,
    avoids_dequeue_timeouts=False,
    skips_client_time=False,
)
_PLANNER_7: Final = replace(
    _PLANNER_8,
    probes_every_key=False,
    keeps_losses_visible=False,
    verifies_probe_writes=False,
    has_slow_transactions=False,
    compares_all_data=False,
    inherits_every_stage=False,
    reports_aborts=False,
    rates_bodies=False,
    sets_login_variables=False,
    separates_file_systems=False,
    tracks_file_copies=False,
    freezes_python_314_startup=False,
    cuts_power_in_first_run=False,
    stalls_syncs=False,
    runs_threads_during_syncs=False,
    requires_go_lock_count=False,
)
_PLANNER_6: Final = replace(
    _PLANNER_7,
    operations_lift_time=False,
    triggers_select_roles=False,
    separates_file_errors=False,
    clears_sync_flags=False,
    counts_udp_ports=False,
    confirms_responses=False,
    reads_every_key=False,
    varies_node_search=False,
)
_PLANNER_5: Final = replace(
    _PLANNER_6,
    walks_nodes=False,
    has_walk_triggers=False,
    hides_bytecode=False,
    holds_first_writes=True,
    polls_back_off=False,
    deposes_by_writes=False,
    time_lifts_cap=False,
)
_PLANNER_4: Final = replace(
    _PLANNER_5,
    has_large_ids=False,
    runs_as_docker=False,
    tests_after_recovery=False,
    stops_at_symptoms=False,
    guards_keys=False,
    waits_for_blackout=False,
    reads_each_server=False,
    has_faithful_machine=False,
)
_PLANNER_3: Final = replace(_PLANNER_4, repeats_final_reads=False, probes_back_off=False, has_aimed_runs=False)
_PLANNER_2: Final = replace(
    _PLANNER_3, looks_for_roles_after_set_up=False, has_assertion_files=False, has_faults_of_services=False
)
FLAGS_BY_PLANNER: Final = {
    1: replace(_PLANNER_2, has_outages=False),
    2: _PLANNER_2,
    3: _PLANNER_3,
    4: _PLANNER_4,
    5: _PLANNER_5,
    6: _PLANNER_6,
    7: _PLANNER_7,
    8: _PLANNER_8,
    9: _PLANNER_9,
    10: CompatFlags(),
}
"""The flags for each planner version."""
