"""The messages between clients, the coordinator and the workers."""

from ..node import Message

COORDINATOR = "coordinator"
"""The name of the one node that runs the coordinator."""

type Document = tuple[str, str]
"""The name of a text, and the text."""

type Pairs = tuple[tuple[str, str], ...]
"""Keys with values, as a map function emits them, and as the job's result has them."""


class Job(Message):
    """A job ID: the client and its request number."""

    client: str
    number: int


class Submit(Message):
    """Submits a job of this `kind` (see jobs.py). `number` increases with each of a client's operations."""

    number: int
    kind: str
    documents: tuple[Document, ...]


class Result(Message):
    """The job is done."""

    number: int
    pairs: Pairs


# The coordinator and the workers


class Idle(Message):
    """A worker's request for a task. `epoch` is its restart count; a restart loses its map outputs."""

    epoch: int


class MapTask(Message):
    """Apply the map function to a document, and store its output locally, partitioned into `buckets` parts."""

    job: Job
    task: int
    kind: str
    document: Document
    buckets: int


class MapDone(Message):
    """Reports that the sender holds the map task's output."""

    job: Job
    task: int
    epoch: int


class Source(Message):
    """The location of a map output: a worker and its restart count."""

    worker: str
    epoch: int


class ReduceTask(Message):
    """Fetch one bucket of every map task's output, and apply the reduce function to the values of each key.

    `attempt` tells apart the times that the task was given out.
    """

    job: Job
    task: int
    attempt: int
    kind: str
    sources: tuple[Source, ...]


class ReduceDone(Message):
    """The output of the task."""

    job: Job
    task: int
    attempt: int
    pairs: Pairs


class Missing(Message):
    """Reports that a map output could not be fetched from its source."""

    job: Job
    task: int
    source: Source


# Between workers


class Fetch(Message):
    """Requests one bucket of a map task's output."""

    job: Job
    map_task: int
    bucket: int
    epoch: int


class Piece(Message):
    """One bucket of a map task's output. `pairs` is None if the worker does not have that output."""

    job: Job
    map_task: int
    bucket: int
    source: Source
    pairs: Pairs | None
