"""Pickling for devices. The caller's own functions and classes are written as source, with their current state."""

from __future__ import annotations

import ast
import contextlib
import enum
import functools
import importlib
import io
import os
import pickle
import re
import sys
import types
from collections import ChainMap
from collections.abc import Iterable, Mapping, Sequence
from types import CellType, FunctionType, MappingProxyType, ModuleType
from typing import Any, NamedTuple

from ..._common import _own_packages, _remote, _subclasses
from ..._common._lookups import BUILTINS, WithheldAttribute
from ..._errors import CannotTravel
from ..._support._variable import Variable
from . import _annotations, _classes, _definitions, _libraries, _lookups, _modules, _names, _shared, _source
from ._definitions import ArgumentPickler, Call
from ._libraries import Mode
from ._modules import Needs
from ._source import Definition
from ._withheld import Withheld

Namespace = dict[str, Any]

#: `inspect.CO_COROUTINE` and `CO_ASYNC_GENERATOR`
_ASYNCHRONOUS = 0x80 | 0x200
#: Code that may look for data files or modules in the directory of its package.
_SEARCHES_PACKAGE = re.compile(r"\b(resources|files|get_data|import_module|iter_modules|__import__|__path__)\b")
_searches_package = functools.lru_cache(maxsize=1024)(_SEARCHES_PACKAGE.search)
#: Globals that the import system or the compiler maintains.
_MAINTAINED = frozenset(
    f"__{it}__" for it in ("annotations", "builtins", "cached", "conditional_annotations", "loader", "name", "spec")
)


class Deferred(NamedTuple):
    """A global that annotations or computed names may need. Calls work without it."""

    namespace: Namespace
    name: str
    #: The expressions that name it, if there are any.
    node: ast.AST | None = None


class _Optional:
    """A wrapper that unpickles as its value, or as `_remote.Absent` if that is impossible."""

    def __init__(self, value: object, imports: Iterable[str] = (), *, is_wanted: bool = True) -> None:
        """`imports` are the value's submodules that the code uses.

        `is_wanted` says that the code probably uses the value. Only then may the value add packages to the job.
        """
        self.value, self.imports, self.is_wanted = value, imports, is_wanted
        self.is_started = False


class Pickler(pickle.Pickler):
    """Pickles definitions for `_remote.Scope.load()`."""

    def __init__(self, mode: Mode, parent: Pickler | None = None, withheld: Withheld | None = None) -> None:
        """With a `parent`, this is a dry run that tests whether a value can be pickled, and collects its needs."""
        self.file = io.BytesIO()
        super().__init__(self.file, protocol=5)
        #: The classes whose instances may come back.
        self.classes: list[type] = []
        #: The classes whose method `__subclasses__` is among the values.
        self.listed: list[type] = []
        # The local paths of the source files, by their names on devices.
        self.source_paths: dict[str, str] = {}
        self.needs = Needs()
        #: The definitions so far, with their globals and the modules in their closures.
        self.code: list[tuple[Definition, Mapping[str, Any]]] = []
        #: Names that only the annotations of plain functions have.
        self.annotated: list[Deferred] = []
        # The namespaces in which code looks up computed names, by `id`, with patterns for the partly literal ones.
        self.searched: dict[int, tuple[Namespace, set[str]]] = {}
        # Whether data is withheld, as it is for definitions that are sent only in case a computed name finds them.
        self.is_code_only: bool = parent is not None and parent.is_code_only
        #: The definitions so far by `id`.
        self.seen: dict[int, object] = {}
        #: The names of the globals that the pickled code uses, including undefined ones. Each entry is
        #: `(globals dict, names)`, keyed by the `id` of the dict.
        self.variables: dict[int, tuple[Namespace, set[str]]] = {}
        #: The globals and class attributes whose values the pickle has, and does not only import.
        self.sent: set[Variable] = set()
        #: Whether the pickle depends on more than the globals in `variables`, so that checking those cannot
        #: prove it unchanged. That is so if it includes all variables of a module, or if the code imports a
        #: module that is not loaded yet.
        self.has_unlisted_inputs = False
        self._mode, self._parent, self._withheld = mode, parent, withheld
        self._libraries = _libraries.Reducer(self.needs, mode)
        self._homes: dict[int, tuple[Namespace, Call]] = {}
        #: The optional values that are being pickled, by `id`.
        self._pending: set[int] = set()

    def reducer_override(self, value: Any) -> Any:
        """Called by `pickle` for anything but plain values and containers."""
        if isinstance(value, Call):
            return value.reduced
        if isinstance(value, _Optional):
            return self._optional(value)
        if isinstance(value, CellType):
            return _remote.new_cell, ()
        if self._mode is not Mode.CLUSTER and _shared.is_view(value):
            raise TypeError("devices cannot share memory")
        if (base := _subclasses.base_listed_by(value)) is not None:
            self.listed.append(base)
        if not _definitions.is_definition(value):
            return self._libraries.reduce(value)
        if self._parent and id(value) in self._parent.seen:
            return tuple, ()
        self.seen[id(value)] = value
        if isinstance(value, ModuleType):
            bindings = self._bindings(vars(value), self._members(value, None))
            return _remote.first, (self.home(vars(value)),), bindings, None, None, _remote.first
        if isinstance(value, type):
            return self._class(value)
        if isinstance(value, FunctionType):
            return self._function(value)
        if original := _definitions.decorated_by_others(value):
            return self._defined(original, is_decorated=True)
        return _remote.cached, (value.__wrapped__, value.cache_parameters())

    @property
    def namespaces(self) -> list[tuple[Namespace, bool]]:
        """The globals of which a part was pickled, and whether code looks up computed names in them."""
        return [(namespace, key in self.searched) for key, (namespace, _) in self._homes.items()]

    def _note_variables(self, namespace: Namespace, names: Iterable[str]) -> None:
        self.variables.setdefault(id(namespace), (namespace, set()))[1].update(names)

    def home(self, namespace: Namespace) -> Call:
        """The module that stands for a function's globals on devices."""
        if id(namespace) not in self._homes:
            name, package = _definitions.name_of(namespace), namespace.get("__package__")
            if _definitions.is_attached(namespace):
                call = Call(_remote.home, name, package)
            else:
                call = Call(_remote.detached, id(namespace), name, package)
            self._homes[id(namespace)] = namespace, call
        return self._homes[id(namespace)][1]

    def optional_binding(self, deferred: Deferred, *, is_wanted: bool) -> Call:
        """Returns the call that binds a global on devices, or does nothing if its value cannot be sent."""
        namespace, name, node = deferred
        value, imports = _portable(name, namespace[name], self._mode), set()
        if isinstance(value, ModuleType) and node:
            if _definitions.is_own_module(value):
                value = self._trimmed(value, node, name, name)
            else:
                imports = _submodules(value, node, name)
        return Call(_remote.bind, self.home(namespace), name, _Optional(value, imports, is_wanted=is_wanted))

    def _optional(self, optional: _Optional) -> Any:
        value = optional.value
        if optional.is_started:  # This is the last argument of the call below, so the value has been pickled.
            self._pending.discard(id(value))
            return tuple, ()
        absent = _remote.first, (_remote.Absent,)
        # A pending value contains the definition that asks for it. Devices retry its annotations at the end.
        if self._parent or id(value) in self._pending:
            return absent
        try:
            if not isinstance(value, Call):
                self._check_code([value], None)
            if not _definitions.is_definition(value) and not isinstance(value, Call):
                plain = ArgumentPickler(self._mode)
                content, *buffers = plain.pickled(value)
                if not plain.definitions and not buffers and not isinstance(value, _remote.REGISTRIES):
                    return self._of_library(bytes(content), plain.needs, optional)
            trial = Pickler(self._mode, self, self._withheld)
            trial.dump(value)
        except Exception:
            return absent
        if not optional.is_wanted and trial.needs.modules.keys() - self.needs.modules.keys():
            return absent
        self._pending.add(id(value))
        end = _Optional(value)
        end.is_started = True
        return _remote.first, (value, end)

    def _of_library(self, content: bytes, needs: Needs, optional: _Optional) -> Any:
        if optional.is_wanted:
            self.needs.optional.update(needs.modules)
            others = []
        else:
            others = sorted(needs.modules.keys() - self.needs.modules.keys())
        return _remote.optional, (content, sorted(optional.imports), others)

    def _function(self, function: FunctionType) -> Any:
        module = _definitions.name_of(function.__globals__)
        if isinstance(cases := getattr(function, "registry", None), MappingProxyType):
            return _remote.dispatcher, (), dict(cases), None, None, _remote.dispatch
        is_own = _definitions.is_own_function(function)
        if is_own and (owner := _definitions.owner_of(function, module)) and _classes.has_source(owner):
            return getattr, (owner, function.__name__)
        if not _modules.is_own(module) and (original := _definitions.decorated_by_others(function)):
            return self._defined(original, is_decorated=True)
        if is_own:
            return self._defined(function, is_decorated=False)
        self.needs.note(module, function.__qualname__)
        made = self._define(_source.of_function(function), Call(_remote.imported, module), function, {})
        return *made.reduced, self._state(function, None, [], is_decorated=False), None, None, _remote.complete

    def _defined(self, function: FunctionType, *, is_decorated: bool) -> Any:
        """Reduces a caller's function. With `is_decorated`, its decorators run again, as their result cannot be
        pickled.
        """
        user, namespace = f"{function.__qualname__}()", function.__globals__
        definition = _source.of_function(function, is_decorated=is_decorated)
        if function.__code__.co_flags & _ASYNCHRONOUS:
            raise CannotTravel(f"{user} is asynchronous: use a regular function")
        before = self._annotations(definition, namespace, has_hooks=False)
        if is_decorated:
            names, _ = _names.of_definition(definition.text)
            before += self._required(namespace, self._used(names, namespace, definition, user))
        uses = self._later(_names.globals_of(function.__code__), namespace, definition, user)
        free = _definitions.free_of(function)
        self.code.append((definition, ChainMap(_modules_in(free), namespace)))
        for name, module in _modules_in(free).items():
            self._trimmed(module, definition.node, name, user)
        made = self._define(definition, self.home(namespace), function, self._known(definition, function, namespace))
        if function.__closure__ and not is_decorated:
            cells = dict(zip(function.__code__.co_freevars, function.__closure__, strict=True))
            made = Call(_remote.with_closure, made, cells)
        state = self._state(function, definition, uses, is_decorated=is_decorated)
        return _remote.last, (*before, made), state, None, None, _remote.complete

    def _define(self, definition: Definition, home: Call, function: FunctionType, known: dict[Any, Any]) -> Call:
        free = dict.fromkeys(function.__code__.co_freevars)
        return Call(_remote.define, self._source(definition), definition.name, home, free, known)

    def _state(
        self, function: FunctionType, definition: Definition | None, uses: list[Call], *, is_decorated: bool
    ) -> dict[str, Any]:
        """The state for `_remote.complete()`."""
        attributes = {name: value for name, value in vars(function).items() if not name.startswith("__")}
        attributes |= {"__defaults__": function.__defaults__, "__kwdefaults__": function.__kwdefaults__}
        free = _definitions.free_of(function)
        self._check_code([*attributes.values(), *free.values()], definition)
        for name in ("__name__", "__qualname__", "__module__"):
            attributes[name] = getattr(function, name)
        if not self.is_code_only:  # A docstring that is not in the source may have been made from values.
            attributes["__doc__"] = function.__doc__
        inner = vars(function).get("__wrapped__")
        is_wrapper = isinstance(inner, FunctionType) and any(it is inner for it in free.values())
        if is_wrapper:
            attributes["__wrapped__"] = inner
        elif definition and _annotations.are_replaced(definition.node, function):
            attributes["__annotations__"] = _Optional(_annotations.current(function))
        if "__signature__" in vars(function):
            attributes["__signature__"] = _Optional(vars(function)["__signature__"])
        state = {"uses": uses, "free": free, "attributes": attributes}
        return state | {"is_decorated": is_decorated, "is_wrapper": is_wrapper}

    def _class(self, kind: type) -> Any:
        if kind not in self.classes:
            self.classes.append(kind)
        if not _definitions.is_own_class(kind):
            return self._libraries.reduce(kind)
        make: tuple[Any, ...]
        before: list[Call] = []
        state: dict[str, Any] = {"uses": [], "free": {}}
        definition = node = None
        if _classes.has_source(kind):
            definition = _source.of_class(kind)
            node = definition.node
        if definition is None:
            make = _classes.without_source(kind)
            self._check_code(_classes.values_without_source(kind), None)
        elif outer := _definitions.owner_of(kind, kind.__module__):
            make = getattr, outer, kind.__name__
        else:
            before, make = self._with_source(kind, definition, state)
        state |= _classes.state_of(kind, node, self._is_picklable)
        for name, value in state["attributes"].items():
            if self._withholds(kind.__qualname__, name, value):
                state["attributes"][name] = Call(WithheldAttribute, kind.__qualname__, name)
        self._note_sent(str(kind.__module__), kind.__qualname__, state["attributes"])
        if self.is_code_only:
            state["attributes"].pop("__doc__", None)
        # The fields of a named tuple are code, and their defaults have been checked.
        data = [it for name, it in state["attributes"].items() if not re.match("__|_fields$|_field_defaults$", name)]
        self._check_code([*data, *state["free"].values(), *state["defaults"].values()], definition)
        if "_fields" not in vars(kind) and _annotations.are_replaced(node, kind):
            state["attributes"]["__annotations__"] = _Optional(_annotations.current(kind))
        made = Call(_remote.define_class, id(kind), str(kind.__module__), *make)
        return _remote.last, (*before, made), state, None, None, _remote.complete_class

    def _note_sent(self, module: str, class_name: str, values: Mapping[str, object]) -> None:
        names = (name for name, it in values.items() if not (name.startswith("__") or isinstance(it, Call)))
        self.sent.update(Variable(module, class_name, it) for it in names)

    def _withholds(self, owner: str, name: str, value: object) -> bool:
        return self._withheld is not None and self._withheld.holds(owner, name, value)

    def _note(self, module: str, user: str, *, is_conditional: bool = False) -> None:
        """Records a module that code names. An absent one becomes necessary only if a pickled value is from it."""
        is_absent = self._withheld is not None and module.partition(".")[0] in self._withheld.absent
        self.needs.note(module, user, is_conditional=is_conditional or is_absent)

    def _is_picklable(self, value: object) -> bool:
        return _definitions.is_picklable(value, self._mode)

    def _with_source(
        self, kind: type, definition: Definition, state: dict[str, Any]
    ) -> tuple[list[Call], tuple[Any, ...]]:
        """The bindings and the call that make a class. Adds the variables that its methods use to `state`."""
        namespace, free = _classes.surroundings(kind)
        before, later = _names.of_definition(definition.text, tuple(free))
        if issubclass(kind, enum.Enum):
            before = before | _classes.globals_for_members(kind)
        user = f"the class {kind.__qualname__}"
        self.code.append((definition, ChainMap(_modules_in(free), namespace)))
        has_hooks = _classes.has_hooks(kind)
        enclosed = self._enclosed(kind, definition, namespace, before, has_hooks=has_hooks)
        previous = {name: enclosed.pop(name) for name in {kind.__name__} & enclosed.keys()}  # `class Model(Model)`
        enclosed |= {name: _Optional(it) for name, it in enclosed.items() if name not in before}
        self._check_code([it for it in enclosed.values() if not isinstance(it, _Optional)], definition)
        state["free"] = {name: self._trimmed(it, definition.node, name, user) for name, it in free.items()}
        # The variables that only methods use get their values later, since those may refer to the class.
        needed = {name: it for name, it in state["free"].items() if name in before}
        enclosed = dict.fromkeys(state["free"]) | needed | enclosed
        uses = self._used(before - enclosed.keys(), namespace, definition, user)
        if not issubclass(kind, enum.Enum):  # Methods often import late to break a cycle.
            at_once = {f"import {it}" for it in _names.imported_at_once(definition.node, namespace.get("__package__"))}
            late = {it for it in uses if it.startswith("import ") and not it.endswith(".__init__")} - at_once
            uses = {name: it for name, it in uses.items() if name not in late}
        uses |= previous
        bindings = self._annotations(definition, namespace, has_hooks=has_hooks) + self._required(namespace, uses)
        state["uses"] = self._later(later - free.keys(), namespace, definition, user)
        is_registering = has_hooks or any(map(_definitions.is_definition, uses.values()))
        define = _remote.define_registering if is_registering else _remote.define
        known = self._known(definition, kind, namespace)
        return bindings, (define, self._source(definition), definition.name, self.home(namespace), enclosed, known)

    @staticmethod
    def _enclosed(
        kind: type, definition: Definition, namespace: Namespace, names: set[str], *, has_hooks: bool
    ) -> dict[str, Any]:
        """The values of those `names` of a `class` statement that the globals do not give."""
        if definition.is_future:
            # Libraries look for the names of postponed annotations among the variables around the class.
            early = _annotations.of_definition(definition.node, True, has_hooks).early
            names = names | (_names.loaded_in(early) - {kind.__name__})
        return _classes.enclosed(kind, definition.node, names, namespace)

    def _source(self, definition: Definition) -> _remote.Source:
        """Returns a definition's `Source`. Devices get only the file's base name, made unique with apostrophes."""
        name = re.split(r"[/\\]", definition.file)[-1]
        while self.source_paths.setdefault(name, definition.file) != definition.file:
            name = f"{name}'"
        return name, definition.line, definition.text, definition.is_future

    def _annotations(self, definition: Definition, namespace: Namespace, *, has_hooks: bool) -> list[Call]:
        """The bindings that must precede a definition for the sake of its annotations. Defers the others."""
        if self._parent:
            return []
        early, late = _annotations.of_definition(definition.node, definition.is_decorated, has_hooks)
        unquoted = _names.loaded_in(definition.node)

        def is_named(name: str) -> bool:
            # Annotations in quotes may be any words, so they name types but no other values.
            value = namespace[name]
            return _is_bare_code(value) or (not self.is_code_only and (name in unquoted or _definitions.is_type(value)))

        def named_in(node: ast.AST) -> list[Deferred]:
            self._note_variables(namespace, loaded := _names.loaded_in(node))
            names = sorted(loaded & namespace.keys())
            return [Deferred(namespace, it, node) for it in names if is_named(it)]

        self.annotated += named_in(early) + named_in(late)
        return [self.optional_binding(it, is_wanted=not self.is_code_only) for it in named_in(early)]

    def _known(self, definition: Definition, subject: object, namespace: Namespace) -> dict[Any, _Optional]:
        if definition.is_future:
            return {}
        found = _annotations.known_values(definition.node, subject, namespace)
        self._check_code(list(found.values()), definition)
        return {key: _Optional(value) for key, value in found.items()}

    def _later(self, names: set[str], namespace: Namespace, definition: Definition, user: str) -> list[Call]:
        """The bindings of the globals that a definition uses when it is called."""
        lookups = _lookups.of_definition(definition.node)
        self._note_variables(namespace, (*lookups.called, *lookups.evaluated))
        spelled = lookups.names | {it for it in lookups.called if _is_bare_code(namespace.get(it))}
        for owner, evaluated in lookups.evaluated.items():
            if isinstance(namespace.get(owner), ModuleType):
                spelled |= evaluated
        dotted = spelled & _names.loaded_in(lookups.paths)
        uses = self._used(names, namespace, definition, user)
        for name, value in self._values(dotted, namespace, lookups.paths, user).items():
            if isinstance(value, Call) and name in uses:  # The code uses two parts of one module.
                uses[name] = Call(_remote.first, value, uses[name])
            else:
                uses[name] = value
        uses |= self._values(spelled - dotted - names, namespace, None, user)
        if self._mode is Mode.CLUSTER:
            return self._bindings(namespace, uses)
        uses |= {name: it for name, it in BUILTINS.items() if name in names and name not in namespace}
        if not lookups.is_computed:
            return self._bindings(namespace, uses)
        self.searched.setdefault(id(namespace), (namespace, set()))[1].update(lookups.patterns)
        return [Call(_remote.watch, self.home(namespace)), *self._bindings(namespace, uses)]

    def _required(self, namespace: Namespace, uses: dict[str, Any]) -> list[Call]:
        """The bindings without which a definition does not run."""
        self._check_code([it for it in uses.values() if not isinstance(it, Call)], None)
        return [Call(_remote.bind, self.home(namespace), name, value) for name, value in uses.items()]

    def _bindings(self, namespace: Namespace, uses: dict[str, Any]) -> list[Call]:
        """Binds each name as soon as its value exists, since a decorator may run while its registry is unpickled."""
        home = self.home(namespace)
        if self.is_code_only:
            uses = {name: it for name, it in uses.items() if name == "__file__" or _is_bare_code(it)}
        withheld = [name for name, it in uses.items() if self._withholds(_definitions.name_of(namespace), name, it)]
        uses = {name: it for name, it in uses.items() if name not in withheld}
        if _definitions.is_attached(namespace):
            self._note_sent(_definitions.name_of(namespace), "", uses)
        registries = {name: it for name, it in uses.items() if type(it) in _remote.REGISTRIES}
        others = {name: it for name, it in uses.items() if name not in registries}
        return [
            *(Call(_remote.withhold, home, name) for name in withheld),
            *(Call(_remote.reserve, home, name, _emptied(it)) for name, it in registries.items()),
            *(Call(_remote.bind, home, name, it) for name, it in (others | registries).items()),
        ]

    def _check_code(self, values: Sequence[object], definition: Definition | None) -> None:
        text = definition.text if definition else ""
        if self.is_code_only and not _definitions.is_code(values, text):
            raise CannotTravel("It holds values that nothing names")

    def _values(self, names: set[str], namespace: Namespace, node: ast.AST | None, user: str) -> dict[str, Any]:
        """The values of globals; of the caller's modules only the parts that `node` uses."""
        found: dict[str, Any] = {}
        self._note_variables(namespace, names - _MAINTAINED)
        for name in sorted((names - _MAINTAINED) & namespace.keys()):
            found[name] = self._trimmed(_portable(name, namespace[name], self._mode), node, name, user)
            if self.is_code_only:
                continue
            source = _libraries.exporter(name, found[name])
            if source and (reduced := self._libraries.imported(found[name], source, name)):
                self._note(source, user)
                found[name] = Call(getattr)
                found[name].reduced = reduced
        return found

    def _used(self, names: set[str], namespace: Namespace, definition: Definition, user: str) -> dict[str, Any]:
        """Like `_values`, plus the modules that the definition imports."""
        found = self._values(names, namespace, definition.node, user)
        if "__file__" in definition.text and "__file__" in namespace:
            self._note_variables(namespace, ["__file__"])
            found["__file__"] = _portable("__file__", namespace["__file__"], self._mode)
        package = str(namespace.get("__package__") or "")
        if package and _searches_package(definition.text) and namespace.get("__file__") and _modules.is_own(package):
            located = Call(_own_packages.locate, package, str(namespace["__file__"]).replace(os.sep, "/"))
            found[f"import {package}.__init__"] = Call(_remote.first, _remote.Absent, located)
        for module, names_there, is_optional, is_conditional in _names.imports_of(definition.node, package):
            self.has_unlisted_inputs |= module not in sys.modules
            if _modules.is_own(module):
                with contextlib.suppress(ModuleNotFoundError):  # The import then fails there as it does here.
                    imported = self._imported(module, names_there, definition.node, user)
                    found[f"import {module}"] = Call(_remote.first, _remote.Absent, imported)
            elif is_optional:
                self.needs.optional.add(module.partition(".")[0])
            else:
                self._note(module, user, is_conditional=is_conditional)
                # `from scipy import stats` imports a module too.
                self.needs.imports.update(f"{module}.{name}" for name in names_there if name.islower())
        return found

    def _imported(self, name: str, names: dict[str, str], node: ast.AST, user: str) -> Any:
        """Returns the part of a caller's module that an `import` statement in a function needs."""
        module = importlib.import_module(name)
        if not names:
            return self._trimmed(module, node, _names.alias_of(node, name), user)
        wanted = None if "*" in names else set(names)
        members = self._members(module, wanted)
        return self._part(module, {k: self._trimmed(it, node, names.get(k, k), user) for k, it in members.items()})

    def _trimmed(self, value: Any, node: ast.AST | None, name: str, user: str) -> Any:
        """Trims a caller's module to the attributes that `node` uses, or all without a `node`. Other values are
        unchanged.
        """
        if not isinstance(value, ModuleType):
            return value
        if not _definitions.is_own_module(value):
            self._note(value.__name__, user)
            if node:
                for submodule in _submodules(value, node, name):
                    self._note(submodule, user)
            return value
        wanted = _names.attributes_of(node, name) if node else None
        members = self._members(value, wanted)
        inner = node or ast.Pass()
        return self._part(value, {k: self._trimmed(it, inner, f"{name}.{k}", user) for k, it in members.items()})

    def _part(self, module: ModuleType, members: dict[str, Any]) -> Call:
        """Returns the call that rebuilds a caller's module with only these variables."""
        return Call(_remote.first, self.home(vars(module)), *self._bindings(vars(module), members))

    def _members(self, module: ModuleType, names: set[str] | None) -> dict[str, Any]:
        """Returns a module's variables. `names=None` means all of them, but none of `__main__`."""
        known = vars(module)
        if names is None and module.__name__ == "__main__":
            if self._mode is not Mode.CLUSTER:
                self.searched.setdefault(id(known), (known, set()))
            return {}
        if names is None:
            self.has_unlisted_inputs = True
            names = {name for name in known if not name.startswith("__") or name in ("__file__", "__getattr__")}
        for name in names - known.keys():
            with contextlib.suppress(ModuleNotFoundError):
                importlib.import_module(f"{module.__name__}.{name}")
        if names - known.keys():
            names = names | {"__getattr__"}
        self._note_variables(known, names - _MAINTAINED)
        return {name: _portable(name, known[name], self._mode) for name in sorted(names - _MAINTAINED) if name in known}


class InterningPickler(Pickler):
    """Keeps interned strings identical to the constants of the code. It is several times slower on large lists."""

    def persistent_id(self, value: object) -> str | None:
        if type(value) is str and _is_interned(value):
            return value
        return None


_is_interned = getattr(sys, "_is_interned", lambda text: len(text) <= 4096 and sys.intern(f"{text}."[:-1]) is text)


class _ShallowPickler(Pickler):
    """A dry run without the variables that could be withheld."""

    def _later(self, *_: Any) -> list[Call]:  # type: ignore[override, unused-ignore]
        return []

    def _withholds(self, *_: Any) -> bool:  # type: ignore[override, unused-ignore]
        return True


def attempt(value: object, withheld: Withheld | None = None, mode: Mode = Mode.EXECUTOR) -> Needs:
    """Returns the needs of a value, or fails with one of `FAILURES` if it cannot be sent."""
    pickler = Pickler(mode)
    if mode is not Mode.CLUSTER:
        pickler = _ShallowPickler(mode, pickler, withheld)
    pickler.dump(value)
    return pickler.needs


def _modules_in(variables: dict[str, Any]) -> dict[str, Any]:
    """The variables that hold modules of libraries."""
    modules = {name: it for name, it in variables.items() if isinstance(it, ModuleType)}
    return {name: it for name, it in modules.items() if not _definitions.is_own_module(it)}


def _submodules(module: ModuleType, node: ast.AST, name: str) -> set[str]:
    """The modules that code reaches through a package: after `import xml.dom`, it only names `xml`."""
    paths = {".".join((module.__name__, *it)): it for it in _names.paths_of(node, name)}
    lazy = {inner for inner, it in paths.items() if _modules.is_submodule(module.__name__, it)}
    return lazy | (paths.keys() & sys.modules.keys())


def _is_bare_code(value: object) -> bool:
    """Like `is_code`, but false for None and for containers."""
    is_data = value is None or isinstance(value, tuple | list | set | frozenset | dict)
    return isinstance(value, Call) or (not is_data and _definitions.is_code(value))


def _emptied(registry: Any) -> object:
    factory = getattr(registry, "default_factory", None)
    if factory in _remote.REGISTRIES:
        return type(registry)(factory)
    return type(registry)()


def _portable(name: str, value: Any, mode: Mode) -> Any:
    """Resolves a `lazy import`. Gives `__file__` forward slashes for a `Cluster`, whose calls have POSIX paths."""
    if type(value) is getattr(types, "LazyImportType", None):
        with contextlib.suppress(ImportError):
            return value.resolve()
    if name == "__file__" and mode is Mode.CLUSTER and type(value) is str:
        return value.replace(os.sep, "/")
    return value
