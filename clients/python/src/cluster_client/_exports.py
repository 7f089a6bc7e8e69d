"""The public names. The package imports them at their first use."""

from ._api._cluster import Cluster
from ._api._device_versions import use_device_versions
from ._api._executor import ClusterExecutor
from ._api._local_cluster import LocalCluster
from ._api._pool import Pool
from ._common._current import CurrentJob, current_job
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
from ._packing._packages._messages import PackageUpload
from ._packing._results._comparison import Comparison
from ._scripts._replace._block import replace_pools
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
    "use_device_versions",
]
