"""`TypedDict`s for the options of a job and for the statistics of its checks."""

from __future__ import annotations

from collections.abc import Collection
from typing import Literal, TypedDict


class _CommonOptions(TypedDict, total=False):
    #: Only the devices of this group get the job, which is then private.
    group: str | None
    #: Every device computes, and this group checks the results. Its own results are final.
    verify_on: str | None
    #: True: only this key and admin keys can see the job.
    private: bool
    #: Tells volunteers what the job is for, in up to 200 characters. They never see its name.
    purpose: str | None

    # The job's scheduling weight relative to other jobs, 1 to 100.
    priority: int
    # The time limit of one run; 0 for none.
    timeout_ms: int
    # The seed of the job's random numbers. Pass values above 2**53 as strings.
    seed: int | str
    random: Literal["seeded", "system"]
    # False: a straggler is never duplicated on a second device.
    speculation: bool
    on_shard_error: Literal["record", "fold", "skip", "fail"]
    # Whether other devices confirm no result, every result, or a sample that depends on trust.
    redundancy: Literal["none", "quorum", "adaptive"]
    # The number of equal results that a quorum needs, 2 to 5.
    quorum: int
    # The fraction of trusted devices' results that `adaptive` checks.
    check_rate: float
    # The relative difference up to which numbers count as equal.
    tolerance: float
    # True: clocks start at the same instant in every shard, and advance by a millisecond at each read.
    deterministic: bool
    #: Arguments of a WASI command, with placeholders such as `{in}` and `{out}`.
    argv: list[str]
    #: The name that a WASI program gets as its first argument.
    argv0: str
    #: Gives a WASI command the item's file or text as standard input.
    stdin: Literal["item"]
    #: Exit codes of a WASI program that count as success.
    ok_exit: list[int]
    #: Glob patterns for the output files of a WASI program.
    collect: str | list[str]


class ExecutorOptions(_CommonOptions, total=False):
    """The options of `ClusterExecutor`, which has an argument of its own for `env`."""

    #: Returns anything that can be pickled. Needs `group`, whose devices can then run code on this machine.
    results: Literal["pickle"] | None
    #: Further classes that results may contain. Their methods then run on attributes that a device has chosen.
    result_types: Collection[type] | None


class JobOptions(_CommonOptions, total=False):
    """The submission fields that any job accepts, in snake case."""

    #: Environment variables of a function or a WASI program: names, or names with values.
    env: list[str] | dict[str, str]


class MapOptions(ExecutorOptions, total=False):
    """The fields of `ClusterExecutor.map`."""

    name: str


class CallOptions(JobOptions, total=False):
    """The options of `Cluster.map`. Without `name`, jobs are named after the function."""

    name: str


class WrongResults(TypedDict):
    """An estimate of the number of wrong results that remain in a job."""

    expected: float
    # An upper bound with 95 % confidence.
    atMost: float


class _Always(TypedDict):
    checked: int
    differing: int
    refuted: int
    refutedWorkers: list[str]
    undone: int
    waiting: int
    inOneNetwork: int
    isUnrepeatable: bool


class Checks(_Always, total=False):
    """Statistics of the comparison of results between devices: the job's `checks` field in the API."""

    difference: str
    browserDifference: str
    wrong: WrongResults
