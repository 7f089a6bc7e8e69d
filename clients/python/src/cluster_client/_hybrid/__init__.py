"""Hybrid execution: calls run in local processes and on devices at the same time.

    Pool, ProcessPoolExecutor, loky, joblib        ClusterExecutor(hybrid=True)
            (`_pools`, `_executors`)                       (`_route`)
                        \\                                   /
                         `Work`, queued in one `Lane` for each pool
                        /                                   \\
    local processes take it from the front       `Hybrid`'s thread offers it to devices

A local attempt may have effects, so it always counts. A device's attempt has none until the lane accepts it, so it can
be discarded at any time before that.
"""
