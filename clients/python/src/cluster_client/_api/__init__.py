"""The executors and the pool that programs create: `ClusterExecutor`, `Pool`, `LocalCluster` and `Cluster`."""
