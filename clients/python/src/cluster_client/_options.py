"""How a job runs, and what came of its checks, as type checkers know it."""

from __future__ import annotations

from typing import Literal, TypedDict


class _CommonOptions(TypedDict, total=False):
    #: Only the devices of this group get the job, which is then private.
    group: str | None
    #: Every device computes, and this group checks the results. Its own results are final.
    verify_on: str | None
    #: True: only this key and admin keys can see the job.
    private: bool

    #: Weight beside other jobs, 1 to 100.
    priority: int
    #: Limit of one run; 0 for none.
    timeout_ms: int
    #: Of what is drawn at random; beyond 2**53 as text.
    seed: int | str
    random: Literal["seeded", "system"]
    #: False: no second device for what takes too long.
    speculation: bool
    on_shard_error: Literal["record", "fold", "skip", "fail"]
    #: Which results other devices confirm.
    redundancy: Literal["none", "quorum", "adaptive"]
    #: Equal answers that a quorum needs, 2 to 5.
    quorum: int
    #: Share of the answers of trusted devices that `adaptive` checks.
    check_rate: float
    #: Relative difference up to which numbers are equal.
    tolerance: float
    #: True: clocks begin at the same instant for each shard, and go on by a millisecond at each look.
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


class JobOptions(_CommonOptions, total=False):
    """Fields of a submission that every job has, written as Python writes names."""

    #: Environment variables of a WASI program.
    env: dict[str, str]


class MapOptions(ExecutorOptions, total=False):
    """The fields of `ClusterExecutor.map`."""

    name: str


class CallOptions(JobOptions, total=False):
    """The same of functions, whose jobs have their name unless another is given."""

    name: str


class WrongResults(TypedDict):
    """How many results may be wrong."""

    expected: float
    #: In 19 of 20 jobs there are no more.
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
    """What came of comparing the results of devices, as the server tells it."""

    difference: str
    wrong: WrongResults
