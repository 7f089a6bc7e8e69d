"""Hybrid execution: calls run in local processes and on devices at the same time.

    a program's own pool (`_replace`)        ClusterExecutor(hybrid=True) (`_local_workers`)
                           \\                 /
                    `Task`, in one `SharedQueue` for each pool
                           /                 \\
    local processes take it from the front    `DeviceSide` offers it to devices

A task that has started in a local process may have side effects, so its local result always counts. An attempt on a
device has no effects until the client accepts its result, so it can be discarded at any time before that.
"""
