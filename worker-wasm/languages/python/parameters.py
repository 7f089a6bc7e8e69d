"""Matches a job's arguments, an item's fields and a shard's properties with the names that a program has for them."""

import ast
import inspect
from collections.abc import Callable, Collection
from dataclasses import dataclass
from typing import Any

#: Built-ins through which a script can read a global without naming it.
_REFLECTION = {'eval', 'exec', 'globals', 'locals', 'vars'}


class ArgumentError(TypeError):
    """The job's values do not fit the program's names, so no device can run it."""


@dataclass
class Inputs:
    """The values of one shard, except for its item."""

    args: Any
    index: int
    units: int
    offset: int
    seed: int

    def arguments(self) -> dict[str, Any]:
        """The user's values by name. `args` that are no object have only that name."""
        if isinstance(self.args, dict):
            return self.args
        return {} if self.args is None else {'args': self.args}

    def properties(self) -> dict[str, Any]:
        """The job's own values by name."""
        return {**vars(self), 'shard': self.index}


class Usage:
    """How a program's source uses its names. Scopes are not told apart, which errs towards accepting a program."""

    def __init__(self, tree: ast.AST) -> None:
        self.read: set[str] = set()
        #: The string literals that are looked up in each name.
        self.keys: dict[str, set[str]] = {}
        #: The names that are evidently dicts.
        self.dicts: set[str] = set()
        #: The names that the program itself gives a value.
        self.bound: set[str] = set()
        self._read_whole: set[str] = set()
        declared, looked_up = set(), set()
        # A node comes before its children.
        for node in ast.walk(tree):
            match node:
                case (
                    ast.Subscript(ast.Name() as owner, ast.Constant(str(key)))
                    | ast.Call(ast.Attribute(ast.Name() as owner, 'get'), [ast.Constant(str(key)), *_])
                ):
                    self.keys.setdefault(owner.id, set()).add(key)
                    self.dicts.add(owner.id)
                    looked_up.add(owner)
                case (
                    ast.Attribute(ast.Name(name), 'get' | 'items' | 'keys' | 'values')
                    | ast.keyword(None, ast.Name(name))
                ):
                    self.dicts.add(name)
                case ast.AugAssign(ast.Name(name)):
                    self.read.add(name)
                case ast.Name(name, ast.Load()):
                    self.read.add(name)
                    if node not in looked_up:
                        self._read_whole.add(name)
                case ast.Name(name) | ast.FunctionDef(name) | ast.alias(name, None) | ast.alias(_, str(name)):
                    self.bound.add(name)
                case ast.arg(name):
                    declared.add(name)
        self.bound |= declared
        self.unused_parameters = declared - self.read

    def may_read_any_key(self, name: str) -> bool:
        return name in self._read_whole or name not in self.keys


def check_takers(arguments: Collection[str], takers: Collection[str] | None) -> None:
    """Refuses an argument that the program has no name for. `takers` is None if it may read any."""
    if takers is None:
        return
    for name in arguments:
        if name not in takers:
            others = f'it takes {", ".join(sorted(takers))}' if 0 < len(takers) < 10 else 'check its spelling'
            raise ArgumentError(f'the program does not take the argument `{name}`: {others}')


def takers_of_script(tree: ast.Module) -> set[str] | None:
    """The arguments that a script reads as globals or from `args`, or None if it may read any."""
    usage = Usage(tree)
    if usage.read & _REFLECTION or ('args' in usage.read and usage.may_read_any_key('args')):
        return None
    read: set[str] = set()
    overwritten: set[str] = set()
    for statement in tree.body:
        read |= Usage(statement).read
        match statement:
            case ast.Assign([ast.Name(name)]) | ast.AnnAssign(ast.Name(name), _, ast.expr()) if name not in read:
                overwritten.add(name)
    return (read - overwritten) | usage.keys.get('args', set())


def globals_of_script(tree: ast.Module) -> set[str]:
    """The names that a script can only get from the job, except for those that it also looks up in its item."""
    usage = Usage(tree)
    return usage.read - usage.bound - usage.keys.get('item', set())


def check_globals(names: set[str], values: Collection[str], item: Any) -> None:
    """Refuses a global that gets one of the job's `values`, although the item has a field of its name."""
    for name in values:
        if name in names and isinstance(item, dict) and name in item:
            raise ArgumentError(
                f'`{name}` is both a field of the item and a value of the job: read `item["{name}"]` for the field, '
                'or rename the field'
            )


class Signature:
    """The parameters of the function that runs for each shard."""

    def __init__(self, name: str, function: Callable[..., Any], tree: ast.Module, has_items: bool) -> None:
        self._name, self._usage = name, Usage(tree)
        parameters = inspect.signature(function).parameters.values()
        self._rest = next((it.name for it in parameters if it.kind is it.VAR_KEYWORD), None)
        self._parameters = {it.name: it for it in parameters if it.kind not in (it.VAR_KEYWORD, it.VAR_POSITIONAL)}
        self._item = self._parameter_of_item() if has_items else None
        self._takers = self._find_takers()
        job = self._parameters.get('job')
        self.wants_job = self._item != 'job' and job is not None and job.default is job.empty

    def _parameter_of_item(self) -> str:
        if 'item' in self._parameters:
            return 'item'
        for parameter in self._parameters.values():
            if parameter.kind is not parameter.KEYWORD_ONLY:
                return parameter.name
        raise TypeError(f'`{self._name}` has no parameter that could take the item: write `def {self._name}(item):`')

    def _find_takers(self) -> set[str] | None:
        takers = {name for name in self._parameters if name != self._item}
        for holder in filter(None, (self._rest, 'args' if 'args' in takers else None)):
            if self._usage.may_read_any_key(holder):
                return None
            takers |= self._usage.keys[holder]
        return takers

    def bind(self, inputs: Inputs, item: Any, job: object) -> tuple[list[Any], dict[str, Any]]:
        """Returns the positional and the named arguments of one call."""
        arguments, fields = inputs.arguments(), item if isinstance(item, dict) else {}
        check_takers(arguments, self._takers)
        # `def run(spin, angle)` wants two fields, and `def run(sample): sample['id']` the whole item.
        is_spread = self._item != 'item' and self._item in fields and self._item not in self._usage.dicts
        for name in ('args', 'job') if job is not None else ('args',):
            if is_spread and name in self._parameters and name in fields:
                raise ArgumentError(
                    f'`{name}` is both a field of the item and a value of the job: '
                    f'call the first parameter `item`, and read `item["{name}"]` for the field'
                )
        given, named = [], {}
        for name, parameter in self._parameters.items():
            is_item = name == self._item and not is_spread
            value = item if is_item else self._value(parameter, inputs, fields, job)
            if parameter.kind is parameter.KEYWORD_ONLY:
                named[name] = value
            else:
                given.append(value)
        if self._rest:
            for name in [*(fields if is_spread else ()), *arguments]:
                if name not in self._parameters:
                    named[name] = _typed_value(name, arguments, fields)
        return given, named

    def _value(self, parameter: inspect.Parameter, inputs: Inputs, fields: dict[str, Any], job: object) -> Any:
        name, arguments = parameter.name, inputs.arguments()
        has_default = parameter.default is not parameter.empty
        if name == 'args' and name not in arguments and (arguments or not has_default):
            return inputs.args
        if name == 'job' and job is not None:
            return job
        if name in ('index', 'shard') and name in fields and name != self._item and not has_default:
            raise ArgumentError(
                f'`{name}` is both a field of the item and its number: read `{self._item}["{name}"]` for the field, '
                f'or call the parameter `{"shard" if name == "index" else "index"}` for the number'
            )
        if name in arguments or name in fields:
            return _typed_value(name, arguments, fields)
        if has_default:
            self._check_default(name, inputs)
            return parameter.default
        properties = inputs.properties()
        if name not in properties:
            sources = f'{"a field of the item, " if self._item else ""}an argument or one of {", ".join(properties)}'
            raise TypeError(f'`{self._name}` wants `{name}`, which is not {sources}, job')
        return properties[name]

    def _check_default(self, name: str, inputs: Inputs) -> None:
        """With a default for the property that tells shards apart, all of them could compute the same part."""
        if self._item:
            is_position = name in ('index', 'shard')
        else:
            # A single run looks like a first shard of one unit.
            is_position = name in ('index', 'shard', 'offset', 'units') and (inputs.index > 0 or inputs.units > 1)
        if is_position and name not in self._usage.unused_parameters:
            raise ArgumentError(
                f"`{name}` has a default, and is also a property of the shard: remove the default to get the shard's "
                f'{name}, or rename the parameter to keep its default'
            )


def _typed_value(name: str, arguments: dict[str, Any], fields: dict[str, Any]) -> Any:
    if name in arguments and name in fields:
        raise ArgumentError(f'`{name}` is both an argument and a field of the item: remove or rename one of them')
    return arguments[name] if name in arguments else fields[name]
