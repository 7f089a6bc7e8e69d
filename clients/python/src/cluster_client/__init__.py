"""Calls Python functions on a cluster of browsers.

`ClusterExecutor` replaces `ProcessPoolExecutor`, and `LocalCluster` is one that starts a cluster on this machine.
`Pool` replaces `multiprocessing.Pool`. `Cluster` passes JSON values instead, and also runs whole programs.
"""

from . import _version
from ._api._cluster import Cluster
from ._api._executor import ClusterExecutor
from ._api._local_cluster import LocalCluster
from ._api._pool import Pool
from ._current import CurrentJob, current_job
from ._errors import (
    CannotTravel,
    ClusterError,
    DeviceDiffers,
    InterpreterCrashed,
    JobFailed,
    KeyRefused,
    Refused,
    RemoteError,
    RemoteTraceback,
    SecretUpload,
    Unreachable,
    UntrustedOutput,
)
from ._packages._messages import PackageUpload
from ._replace._block import replace_pools
from ._results._comparison import Comparison
from ._support._options import CallOptions, Checks, JobOptions, WrongResults
from ._support._values import ValueChanged
from ._transport._job import Job, LogLine, Result
from ._transport._storage import DataSet

__all__ = [
    "CallOptions",
    "CannotTravel",
    "Checks",
    "Cluster",
    "ClusterError",
    "ClusterExecutor",
    "Comparison",
    "CurrentJob",
    "DataSet",
    "DeviceDiffers",
    "InterpreterCrashed",
    "Job",
    "JobFailed",
    "JobOptions",
    "KeyRefused",
    "LocalCluster",
    "LogLine",
    "PackageUpload",
    "Pool",
    "Refused",
    "RemoteError",
    "RemoteTraceback",
    "Result",
    "SecretUpload",
    "Unreachable",
    "UntrustedOutput",
    "ValueChanged",
    "WrongResults",
    "current_job",
    "replace_pools",
]


def __getattr__(name: str) -> str:
    if name == "__version__":  # It reads all source files, so it is computed on demand.
        return _version.version()
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
