"""The advice for each feature that a browser lacks. A device adds it to an error, and the caller to a warning."""

#: By the text of the feature's `sandbox` notice.
ADVICE = {
    "timer": "Devices have no timer signals. Limit each call with timeout_ms=, or check time.monotonic() in its loop",
    "thread": "Devices have no threads. Use a plain loop, or submit the parts as calls of their own",
    "process": (
        "Devices cannot start processes or programs. Submit the parts as calls of their own, "
        "run the program on this machine, or build it for WASI and use Cluster.run()"
    ),
    "memory": "Devices share no memory or locks with other processes. Pass the data as an argument, and return results",
    "network": "Devices have no network. Fetch the data on this machine, and pass it as an argument or with files=",
    "input": "Devices have no terminal to read from. Ask on this machine, and pass the answer as an argument",
    "loop": "Devices have no asyncio event loop. Use regular functions, and submit the parts as calls of their own",
    "zone": "Devices cannot change their time zone. Set it on this machine before submitting, or use zoneinfo",
    "errstate": (
        "Devices cannot detect numpy's floating-point errors, whatever np.errstate or np.seterr says: a division by "
        "zero or an invalid operation gives inf, nan or 0, without an exception or a warning. "
        "Check the divisors, or the results with np.isfinite()"
    ),
}
