"""Programs that share one interpreter, and the shards that they run."""

import builtins
import inspect
import linecache
import sys
from collections.abc import Callable
from pathlib import Path
from types import GeneratorType, ModuleType
from typing import Any, Protocol

from . import adapter, command, doubts, imports, overflow, seeding, streams, values, wide_math
from .generators import GeneratorError, Generators
from .job import Job, ShardHost, load_format
from .parameters import ArgumentError, Inputs

seeding.widen_float_seeds()
wide_math.install()


class Host(ShardHost, Protocol):
    """The functions that `runtime.js` provides."""

    def log(self, line: str) -> None: ...
    def warn(self, line: str) -> None: ...
    def restart_clock(self) -> None: ...
    def bytes_json(self, data: memoryview) -> str: ...
    def item_path(self, file_hash: str, name: str) -> str | None: ...
    def item_bytes(self, file_hash: str) -> Any: ...


class Program:
    """A program whose top level has run, with the interpreter state that belongs to it."""

    def __init__(self, source: str, seed: int, output: tuple[streams.Lines, streams.Lines]) -> None:
        self.lines = (len(source), None, source.splitlines(keepends=True), adapter.FILE)
        self.seed = seed
        self.streams: tuple[Any, Any] = (output[0].text(), output[1].text())
        self.modules: dict[str, ModuleType] = {}
        self.call: Callable[[Inputs, Any, bool, Job | None], Any] = lambda *_: None
        self.wants_job = False
        self.yields_rows = False
        self.depends_on_seed = False
        self.generators = Generators()
        #: The reply for every shard, if the top level has failed.
        self.failure: str | None = None

    def is_reusable(self, seed: int) -> bool:
        return self.failure is None and not self.generators.is_spent and (seed == self.seed or not self.depends_on_seed)

    def follow_seed(self) -> None:
        """Records that the entropy which the top level has drawn follows from the job's seed."""
        self.depends_on_seed = True
        self.generators.distrust_entropy()

    def enter(self) -> None:
        linecache.cache[adapter.FILE] = self.lines
        sys.stdout, sys.stderr = self.streams
        sys.modules.update(self.modules)
        imports.own_modules.update(self.modules, ['job'])

    def leave(self) -> None:
        self.streams = sys.stdout, sys.stderr
        self.modules = {name: sys.modules.pop(name) for name in imports.own_modules if name in sys.modules}
        imports.own_modules.clear()


class Interpreter:
    """The entry points for `runtime.js`. Shards run with the program and arguments that were selected last."""

    program: Program

    def __init__(self, host: Host) -> None:
        self.host = host
        self.restart_clock = host.restart_clock
        self.item_path = host.item_path
        self.item_bytes = host.item_bytes
        self.output = streams.OUTPUT
        streams.connect(host.log, host.warn)
        self.program = Program('', 0, self.output)
        self.args = '{}'
        self.seed = 0
        values.bytes_json = host.bytes_json
        builtins.input = adapter.no_input
        imports.install()
        sys.path.insert(0, imports.DATA)

    def select(self, program: Program, args: str, seed: int) -> bool:
        """Switches to a program, unless its top level has to run again for this job."""
        if not program.is_reusable(seed):
            return False
        if program is not self.program:
            self.program.leave()
            self.program = program
            program.enter()
        self.args, self.seed = args, seed
        return True

    def start(self, source: str, has_items: bool, args: str, seed: int) -> Program:
        """Selects a new program, and runs its top level and its imports."""
        program = Program(source, seed, self.output)
        self.select(program, args, seed)
        seeding.reseed(seed)
        self.restart_clock()
        try:
            is_command = command.SETTINGS.exists()
            with overflow.Guard(), program.generators.recording():
                program.call = call = command.Command(source) if is_command else adapter.read_program(source, has_items)
            program.wants_job = call.wants_job
            program.depends_on_seed = seeding.has_drawn()
            if isinstance(program.call, adapter.Function):
                function = program.call.function
                program.yields_rows = any(map(inspect.isgeneratorfunction, (function, inspect.unwrap(function))))
                program.generators.watch(function)
            else:
                # A script has not run yet, and may configure a package through the environment before importing it.
                source = source.partition('environ')[0]
            if not is_command:
                imports.import_packages(source)
            if program.wants_job:
                load_format()  # Within a shard, its imports would advance the deterministic clock on cold devices only.
        except BaseException as error:
            program.failure = adapter.explain(error, not _fails_everywhere(error))
        finally:
            streams.finish(*self.output)
        return program

    def run(self, item: str | None, index: int, units: int, offset: int, entropy: float) -> str:
        """Runs a shard. Returns `=NOTE\\nJSON`, or `!` and the error."""
        program = self.program
        if program.failure is not None:
            return program.failure

        def shard() -> tuple[str, str]:
            seeding.reseed(int(entropy))
            inputs = Inputs(values.load(self.args, self.file, self.content), index, units, offset, self.seed)
            job = Job(self.host) if program.wants_job and 'job' not in inputs.arguments() else None
            value = None if item is None else values.load(item, self.file, self.content)
            with overflow.Guard():
                result = program.call(inputs, value, item is not None, job)
                has_rows = program.yields_rows and isinstance(result, GeneratorType)
                return (job or values).dump_rows(result) if has_rows else values.dump(result)

        try:
            text, note = program.generators.run(shard, is_first=index == 0 and item is None)
            return f'={note}\n{text}'
        except BaseException as error:
            fails_everywhere = isinstance(error, ArgumentError | GeneratorError) or adapter.lacks_module(error)
            answer: str = adapter.explain(error, not fails_everywhere)
            return answer
        finally:
            doubts.check_numpy()
            streams.finish(*self.output)

    def file(self, file_hash: str, name: object) -> Path | None:
        path = self.item_path(file_hash, name if isinstance(name, str) else '')
        return Path(path) if path else None

    def content(self, path: Path) -> bytes:
        data: bytes = self.item_bytes(path.name).to_bytes()
        return data


def _fails_everywhere(error: BaseException) -> bool:
    """Tells whether the program itself is invalid, so that a retry on another device is pointless."""
    is_syntax = isinstance(error, SyntaxError) and error.filename == adapter.FILE
    is_shape = isinstance(error, Exception) and not adapter.place_of(error)
    return is_syntax or is_shape or bool(adapter.lacks_module(error))
