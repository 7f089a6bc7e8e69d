"""Packs the calls of a `ClusterExecutor`, whose arguments and results keep their Python types, unlike JSON."""

from __future__ import annotations

import contextlib
import math
import os
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache, partial
from typing import Any

from ..._adapters import UNPICKLING
from ..._codec import _registry
from ..._codec._registry import Values
from ..._errors import CannotTravel, doubt
from ..._support._forking import no_fork
from ..._support._notices import KINDS, Explain, Notices, Origin
from ..._support._task import Part
from ..._transport._groups import group_of
from .._files._sharing import ItemFiles, Sharing, Submission
from .._packages._missing import Requests, import_kinds
from .._pickling._modules import PACKAGE
from .._pickling._program import Packed, packed_all
from .._pickling._statements import Statements, message_of
from .._pickling._withheld import Reasons
from .._results._globals import lookups_of
from .._results._outcomes import SentCode
from .._results._reading import ExactReader, Listener, Reporting, TentativeReader
from .._results._unpickling import ResultIsPickle, pickles_results
from .._results._verdict import Caller
from ._batch_options import BatchOptions
from ._lost_state import LostState
from ._packing import ExactPacker, Packer
from ._pool_processes import PoolProcesses
from ._request import Request, ResultReader
from ._snapshot import ProcessSettings
from ._start import FORK, Inherited, OwnStart, Start

_MAX_FROZEN = 16
_MAX_SCANNED = 1000
_MAX_REUSED_BYTES = 1 << 20
_CHECKED_LOGS = (
    "With redundancy, the log records of calls go to the job's log instead of your handlers, because the results of "
    "devices must be equal. Read them with `cluster logs`, or return the messages with the result"
)


@dataclass
class Warned:
    """Records the warnings that were already issued, so that none is repeated.

    All process pools that are opened inside one `with replace_pools()` statement share one instance.
    """

    notices: Notices = field(default_factory=Notices)
    statements: Statements = field(default_factory=Statements)
    texts: set[str] = field(default_factory=set)
    #: The `registry` for `warnings.warn_explicit`, which suppresses repeats of the warnings that calls raise.
    registry: dict[Any, Any] = field(default_factory=dict)

    def warn_once(self, text: str) -> None:
        if text not in self.texts:
            self.texts.add(text)
            Origin.here().warn(text)


@dataclass
class PoolState:
    """The state that all submissions of one executor or pool have in common."""

    sharing: Sharing
    warned: Warned = field(default_factory=Warned)
    #: The way in which the pool's processes start, or would start without devices.
    start: Start = field(default_factory=lambda: OwnStart(FORK, Statements()))
    #: The reports of those processes, if they are the program's own and compute beside devices.
    processes: PoolProcesses | None = None
    #: Tells apart the pools that use the same interpreters on devices one after another. A device keeps separate module
    #: globals for each value, so a new pool does not see those of an earlier one.
    generation: int = 0
    #: A cache of serialized code, for a pool that serializes each function only once, because a real process pool does
    #: not see later changes to globals either. None for other pools. The key is the ids of the functions and classes,
    #: and the entry keeps them alive.
    frozen: dict[tuple[int, ...], tuple[list[object], Packed]] | None = None
    #: Whether this is a standard process pool that `replace_pools` has redirected to the cluster. It may then belong to
    #: a library that unpickles the results, which is unsafe for results from devices.
    is_replaced: bool = False
    #: Whether a local process takes over the calls that devices cannot run exactly.
    can_run_locally: bool = False
    #: Whether hybrid mode checks devices' results against local ones.
    is_compared: bool = False
    #: Whether the program has asked for one process, so that each call may rely on the changes of the earlier ones.
    has_one_process: bool = False
    #: The error from serializing the initializer of a `hybrid=True` executor. If set, all calls must run locally.
    refusal: CannotTravel | None = None


class ExactRequests:
    """The `RequestFactory` of one `submit` or `map` of a `ClusterExecutor`, or of a task of a program's own pool.

    The requests carry a snapshot of the process's settings, such as its warning filters, taken when
    this object is created.
    """

    #: Whether devices follow this machine's system in their paths and text files.
    _imitates_system = True

    def __init__(
        self,
        batch_options: BatchOptions,
        pool: PoolState,
        *,
        is_strict: bool = False,
        may_ask_server: bool = True,
        of_process: Mapping[str, Values] | None = None,
    ) -> None:
        """`is_strict` is for calls that can be rerun locally.

        It rejects a device's result that contains library objects whose methods would be disabled here for safety.
        Without `may_ask_server`, code is packed with all its imports, and not only with those that devices have.
        `of_process` is for `ProcessSettings`.
        """
        self._may_ask_server = may_ask_server
        self._payload_bytes = math.inf
        self.batch_options, self.pool, self._is_strict = batch_options, pool, is_strict or pool.can_run_locally
        self._options = options = batch_options.options
        self.state = ProcessSettings(
            options.variables, pool.generation, imitates_system=self._imitates_system, of_process=of_process
        )
        self._origin = Origin.here()
        has_data, has_group = bool(options.files), group_of(options.fields) is not None
        self.files = Submission(pool.sharing, batch_options.uploads, has_data, has_group)
        self.directory = working_directory()
        self._refuses_pickles = pool.is_replaced and not options.unpickles
        #: Whether the function must run locally because it pickles its results, which is unsafe to accept from devices.
        self._is_local = False
        #: The most recently used serialized code, with the settings for decoding its results and reporting its
        #: warnings. Consecutive tasks with the same code share them.
        self._latest: tuple[Packed, SentCode, Reporting] | None = None
        #: The number of globals in each of that code's modules, whose names the reporting has copied.
        self._namespace_sizes: list[int] = []
        self._inherited: dict[str, Inherited] = {}
        self._latest_reads: tuple[Packed, list[str]] | None = None

    @property
    def is_reusable(self) -> bool:
        """Whether later `submit` calls may reuse this factory.

        It must not hold a snapshot of files, which may change, nor large serialized code.
        """
        has_files = self.pool.sharing.is_used or bool(self._options.files)
        return not has_files and self._payload_bytes <= _MAX_REUSED_BYTES

    def is_current(self) -> bool:
        """Whether the working directory and the process's settings are unchanged since this object was created."""
        is_configured_alike = all(it.is_current() for it in list(self._inherited.values()))
        return self.directory == working_directory() and self.state.is_current() and is_configured_alike

    def packer(self, function: Callable[..., Any]) -> Packer:
        self._is_local = self._refuses_pickles and pickles_results([function])
        return ExactPacker(function, self.batch_options.uploads, self._pack, has_share=bool(self.pool.sharing.roots))

    def _pack(self, definitions: Sequence[object]) -> Packed:
        frozen, key = self.pool.frozen, tuple(map(id, definitions))
        if frozen is None:
            return self._pack_now(definitions)
        known = frozen.get(key)
        if known is None or (self.pool.processes and self.pool.processes.is_outdated(known[1])):
            if len(frozen) >= _MAX_FROZEN:
                frozen.clear()
            known = frozen[key] = list(definitions), self._pack_now(definitions)
        return known[1]

    def _pack_now(self, definitions: Sequence[object]) -> Packed:
        pack = partial(self._pack_without, definitions)
        return self.pool.processes.packed(pack) if self.pool.processes else pack({})

    def _pack_without(self, definitions: Sequence[object], unsent: Reasons) -> Packed:
        with no_fork():
            whole = packed_all(definitions, unsent=unsent)
        if not self._may_ask_server or self._stays_local(whole):
            return whole
        absent = self.batch_options.finder.absent(self._options.packages, whole.needs)
        if not absent:
            return whole
        with no_fork():
            return packed_all(definitions, absent=absent, unsent=unsent)

    def _stays_local(self, definitions: Packed) -> bool:
        if self._refuses_pickles and not self._is_local:
            self._is_local = bool(UNPICKLING & definitions.needs.imports) or pickles_results(definitions.references)
        return self._is_local

    def check(self, definitions: Packed) -> None:
        if self._stays_local(definitions):
            return
        for module in () if self._options.unpickles else UNPICKLING & definitions.needs.imports:
            raise CannotTravel(
                f"{module} unpickles what its pool returns, which would let a device run code on this machine. "
                'Use devices that you trust, with group= and results="pickle"'
            )
        for code in filter(None, (self._options.initializer, definitions)):
            self.batch_options.finder.check(self._options.packages, code.needs)

    def _other_versions(self, definitions: Packed) -> list[str]:
        codes = filter(None, (self._options.initializer, definitions))
        return [it for code in codes for it in self.batch_options.finder.doubts(self._options.packages, code.needs)]

    def shared_bytes(self, call: Part) -> int:
        return self.files.shared_bytes(call)

    def request(self, name: str, definitions: Packed, parts: Sequence[Part]) -> Request:
        self._payload_bytes = len(definitions.payload)
        inherited = self.inherited(definitions)  # The program is still at the line that has submitted the calls.
        request = Request(self.batch_options, name, definitions, parts, len(parts) - 1, self, self.state)
        return request._replace(seeded=inherited.seeds.keys(), steps=inherited.steps)

    def inherited(self, definitions: Packed) -> Inherited:
        """Returns the program's seeds and settings that the code would find in a process of the pool."""
        found = self._inherited.get(definitions.key)
        if found is None:
            found = self.pool.start.inherited(definitions, self._options.initializer)
            if len(self._inherited) >= _MAX_SCANNED:
                self._inherited = {}
            self._inherited[definitions.key] = found
        return found

    def prepare(self, request: Request, listener: Listener | None) -> tuple[Request, ResultReader]:
        if not self._is_local:
            for problem in self._unsent_settings(request.definitions):
                doubt(problem)
            self._warn_of_checks(request.definitions)
        return self._prepared(request, listener)

    def prepare_tentative(self, request: Request, listener: Listener | None) -> tuple[Request, ResultReader]:
        """Like `prepare`, for calls that a local process may run too. The reader returns a `TentativeResult`.

        Raises `CannotTravel` or `DeviceDiffers` if the calls must stay local, as for a setting that cannot be sent.
        """
        if self._is_local:
            raise ResultIsPickle(request.name)
        for problem in self._unsent_settings(request.definitions):
            doubt(problem)
        self._warn_of_checks(request.definitions)
        prepared, reader = self._prepared(request, listener)
        return prepared, TentativeReader(reader)

    def _prepared(self, request: Request, listener: Listener | None) -> tuple[Request, ExactReader]:
        reader = self.reader(request.name, request.definitions, request.parts)
        reader.listener = listener
        prepared = request._replace(
            parts=[part._replace(tag=None) if part.tag else part for part in request.parts],
            factory=None,
            attachment=reader.files.attachment(),
            may_run_again=bool(self.pool.sharing.roots or self._refuses_pickles),
            is_local=self._is_local,
        )
        return prepared, reader

    def reader(self, name: str, definitions: Packed, parts: Sequence[Part]) -> ExactReader:
        latest = self._latest
        sizes = [len(it) for it, _ in definitions.namespaces]
        if latest is None or latest[0] is not definitions or sizes != self._namespace_sizes:
            self._namespace_sizes = sizes
            latest = self._latest = definitions, self._sent_code(name, definitions), self._reporting(name, definitions)
        _, code, reporting = latest
        files = ItemFiles(self.files, reporting.origin, parts, code.source_paths.values())
        checks: dict[str, Callable[[object], None]] = {
            "imports": Requests(self.batch_options.finder, self._options.packages)
        }
        checks |= files.checks
        return ExactReader(code, len(parts) - 1, reporting, files, checks)

    def _sent_code(self, name: str, definitions: Packed) -> SentCode:
        codes = [code for code in (definitions, self._options.initializer) if code]
        references = [reference for code in codes for reference in code.references]
        # In results, library objects of unapproved classes have their methods disabled, except the ordinary methods of
        # these packages. Hybrid mode names none, because it can run the call locally to get the real object.
        packages = frozenset() if self.pool.can_run_locally else _packages_of(codes)
        policy = _registry.Policy(self._options.result_types, packages, self._is_strict, references)
        source_paths = {file: path for code in reversed(codes) for file, path in code.source_paths.items()}
        classes = [kind for code in codes for kind in code.classes]
        return SentCode(name, source_paths, classes, policy, self._options.unpickles, self._refuses_pickles)

    def _reporting(self, name: str, definitions: Packed) -> Reporting:
        initializer, environment, warned = self._options.initializer, self.state.environment, self.pool.warned
        kinds: dict[str, Explain] = {
            **KINDS,
            **import_kinds(self.batch_options.finder, self._options.packages),
            "variable": environment.explain_read,
            "environment": environment.explain_listing,
            "library environment": cache(partial(environment.explain_library_listing, definitions)),
            "global": lookups_of(definitions, initializer),
        }
        withheld = {**initializer.withheld, **definitions.withheld} if initializer else definitions.withheld
        pool = self.pool
        lost = LostState(definitions, initializer, self.inherited(definitions).seeds)
        lists = lost.explainers(has_one_process=pool.has_one_process)
        reads = environment.explain_library_reads
        caller = Caller(name, kinds, withheld, lists, reads, pool.is_compared, pool.has_one_process)
        return Reporting(self._origin._replace(name=name), warned.notices, caller, self.state.logs, warned.registry)

    def _warn_of_checks(self, definitions: Packed) -> None:
        warned = self.pool.warned
        if "logging" in definitions.needs.imports and not self._options.is_captured:
            warned.warn_once(_CHECKED_LOGS)

    def _unsent_settings(self, definitions: Packed) -> list[str]:
        """Returns a message for each library of the code of which devices lack a setting or the major version."""
        packages = {module.partition(".")[0] for module in definitions.needs.imports}
        problems = [problem for package, problem in self.state.problems if package in packages]
        problems += self._other_versions(definitions)
        if not self._options.is_captured:
            problems += self._likely_reads(definitions)
        statements = self.inherited(definitions).unsent
        return [*problems, message_of(statements)] if statements else problems

    def _likely_reads(self, definitions: Packed) -> list[str]:
        if self._latest_reads is None or self._latest_reads[0] is not definitions:
            codes = filter(None, (definitions, self._options.initializer))
            reads = [it for code in codes for it in self.state.environment.explain_likely_reads(code)]
            self._latest_reads = definitions, reads
        return self._latest_reads[1]


def working_directory() -> str:
    with contextlib.suppress(OSError):  # It was deleted.
        return os.getcwd()  # noqa: PTH109
    return os.curdir


def _packages_of(codes: Sequence[Packed]) -> frozenset[str]:
    """The packages that code imports, except those with an adapter, which lists the classes that are safe."""
    modules = (name for code in codes for name in (*code.needs.imports, *code.needs.optional))
    return frozenset(name.partition(".")[0] for name in modules).difference(_registry.MODULES, [PACKAGE])
