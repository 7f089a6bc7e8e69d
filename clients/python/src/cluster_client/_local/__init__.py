"""`LocalCluster`, its process and its view in notebooks."""

from ._cluster import LocalCluster

__all__ = ["LocalCluster"]
