"""The special cases of libraries, one file for each. Also runs on devices."""

#: Modules that wrap a pool's calls, unpickle the bytes that these return, and have no adapter that prevents it.
UNPICKLING = frozenset(("coffea.processor.executor", "prefect.utilities.callables", "pyrseus.core.pickle"))
