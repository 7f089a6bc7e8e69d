"""`replace_pools` and the `run` command, which connect a program's own pools to the cluster."""
