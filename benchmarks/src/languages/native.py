"""Runs a program for WASI with wasmtime: `native.py PROGRAM NAME=VALUE ...` prints seconds and what it printed."""

import os
import sys
import tempfile
import time

import wasmtime

engine = wasmtime.Engine()
module = wasmtime.Module.from_file(engine, sys.argv[1])
linker = wasmtime.Linker(engine)
linker.define_wasi()
with tempfile.TemporaryDirectory() as folder:
    output = os.path.join(folder, "output")
    setting = wasmtime.WasiConfig()
    setting.env = [tuple(variable.split("=", 1)) for variable in sys.argv[2:]]
    setting.stdout_file = output
    started = time.perf_counter()
    store = wasmtime.Store(engine)
    store.set_wasi(setting)
    instance = linker.instantiate(store, module)
    instance.exports(store)["_start"](store)
    seconds = time.perf_counter() - started
    del instance, store
    with open(output, encoding="utf-8") as file:
        print(seconds, file.read().strip())
