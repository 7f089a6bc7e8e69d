"""Hybrid execution: calls run in local processes and on devices at the same time.

    Pool, ProcessPoolExecutor, loky, joblib        ClusterExecutor(hybrid=True)
            (`_pools`, `_executors`)                       (`_route`)
                        \\                                   /
                         `Work`, queued in one `Lane` for each pool
                        /                                   \\
    local processes take it from the front       `HybridRun`'s thread offers it to devices

A `Work` is one task, and a `Lane` is a queue of tasks. A task that has started in a local process may have side
effects, so its local result always counts. A run on a device has no effects until the client accepts its result, so it
can be discarded at any time before that.
"""
