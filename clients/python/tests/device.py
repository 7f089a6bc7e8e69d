"""A device without a browser: an isolated Python process that only gets programs, arguments and items."""

import base64
import functools
import json
import marshal
import pickle
import re
import subprocess
import sys
import tempfile
from contextlib import closing
from pathlib import Path

from cluster_client._errors import raised
from cluster_client._packing._calls._snapshot import ProcessSettings
from cluster_client._packing._pickling._libraries import Mode
from cluster_client._packing._pickling._program import SOURCES_FILE, packed, program, sources

_LOOP = """
import base64, json, marshal, pickle, runpy, sys
requests, responses, programs = sys.stdin.buffer, sys.stdout.buffer, {}
sys.stdout, runtime = sys.stderr, sys.argv[1]
compiled = pickle.load(requests)
def precompiled(text, name, mode):
    return marshal.loads(compiled[name])
def plain(value):
    if isinstance(value, bytes):
        return {"$bytes": base64.b64encode(value).decode()}
    return list(value)
while True:
    text, args, item = pickle.load(requests)
    if text not in programs:
        programs[text] = {"__name__": "job", "compile": precompiled}
        exec(compile(text, "job.py", "exec"), programs[text])
    if "job" in programs[text]["run"].__code__.co_varnames:
        args["job"] = runpy.run_path(runtime)["Host"](".").job()
    try:
        line = json.dumps({"value": programs[text]["run"](item, **args)}, default=plain)
    except Exception as error:
        line = json.dumps({"error": {"type": type(error).__name__, "message": str(error)}})
    responses.write(line.encode() + b"\\n")
    responses.flush()
"""


@functools.lru_cache(maxsize=256)
def _compiled(name, text):
    """Compiling the client's modules would be most of the start of each device."""
    return marshal.dumps(compile(text, name, "exec"))


class Device:
    """One interpreter, which the jobs of a session share. Its directory stands for `/data`."""

    def __init__(self, directory):
        self._directory = directory
        # Devices share the data directory, and each deletes this file, so each gets a copy of its own.
        self._private = tempfile.TemporaryDirectory()
        self._sources = Path(self._private.name, SOURCES_FILE)
        self._start()

    def _start(self):
        self._tasks = 0
        self._sources.write_text(self._relocated(sources().decode()))
        command = [sys.executable, "-I", "-c", _LOOP, Path(__file__).with_name("runtime.py")]
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, cwd=self._directory)
        modules = json.loads(self._sources.read_text()).items()
        pickle.dump({f"<{name}>": _compiled(f"<{name}>", text) for name, text in modules}, self._process.stdin)

    def run(self, text, args, item):
        """Runs an item, and returns a result line with `value` or `error`."""
        limit = re.search(r"^# tasks per interpreter: (\d+)$", text, re.MULTILINE)
        if limit and self._tasks == int(limit[1]):
            self._stop()
            self._start()
        self._tasks += 1
        text = self._relocated(text.replace(f"/data/{SOURCES_FILE}", self._sources.as_posix()))
        pickle.dump((text, args, item), self._process.stdin)
        self._process.stdin.flush()
        return json.loads(self._process.stdout.readline())

    def _relocated(self, text):
        return text.replace('"/data/', f'"{self._directory.as_posix()}/')

    def _stop(self):
        self._process.kill()
        self._process.communicate()

    def close(self):
        self._stop()
        self._private.cleanup()


def args_of(sent):
    """The arguments of a job of a `Cluster`."""
    definitions, state = ([it.key, base64.b64encode(it.payload).decode()] for it in (sent, ProcessSettings({})))
    return {"calls": {"definitions": [definitions], "state": state, "isCaptured": True}}


def call(directory, function, *arguments, **named):
    """One call, as `Cluster.submit` makes it."""
    sent = packed(function, Mode.CLUSTER)
    with closing(Device(directory)) as device:
        line = device.run(program(frozenset(sent.needs.imports)), args_of(sent), [0, None, [arguments, named]])
    assert "error" not in line, line
    [value], errors, *_ = line["value"]
    if errors:
        raise raised(errors["0"], sent.source_paths)
    return value
