"""Between the executor's JavaScript and a user's Python: compiles it once, calls it once a shard.

Part of the memory snapshot that every executor starts from. What is imported here costs no time there.
"""

import ast
import builtins
import inspect
import json
import os
import sys
import traceback
import types

from . import parameters

FILE = 'job.py'
OWN_FILES = (os.path.dirname(__file__), '<frozen importlib')


def module_of(name, **members):
    """A module that imports, dataclasses and pickles find under its name."""
    module = types.ModuleType(name)
    module.__file__ = FILE
    module.__dict__.update(members)
    sys.modules[name] = module
    return module.__dict__


class Script:
    """A whole file that runs anew for each shard; its last expression is the result."""

    def __init__(self, tree):
        self.wants_job = reads_job(tree)
        self.takers = parameters.takers_of_script(tree)
        self.globals = parameters.globals_of_script(tree)
        self.last = None
        if tree.body and isinstance(tree.body[-1], ast.Expr):
            self.last = compile(ast.Expression(tree.body.pop().value), FILE, 'eval')
        self.code = compile(tree, FILE, 'exec')

    def __call__(self, inputs, item, has_item, job):
        parameters.check_takers(inputs.arguments(), self.takers)
        known = inputs.properties() | inputs.arguments()
        if has_item:
            parameters.check_globals(self.globals, known, item)
            known['item'] = item
        names = module_of('__main__', **{name: value for name, value in known.items() if name.isidentifier()})
        if job is not None:
            # Not a global, so that `'job' in globals()` still tells whether there is such an argument.
            builtins.job = job
        try:
            exec(self.code, names)
            return None if self.last is None else eval(self.last, names)
        except SystemExit as end:
            if end.code:
                raise
            return None
        finally:
            if job is not None:
                vars(builtins).pop('job', None)


def reads_job(tree):
    """Whether a script uses the name `job`, and does not assign it at its top level."""

    def uses(nodes):
        return {type(it.ctx) for node in nodes for it in ast.walk(node) if isinstance(it, ast.Name) and it.id == 'job'}

    top = (it for it in tree.body if not isinstance(it, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef))
    return ast.Load in uses([tree]) and ast.Store not in uses(top)


class Function:
    """A function of a module that runs once an executor."""

    def __init__(self, tree, name, has_items):
        names = module_of('job')
        exec(compile(tree, FILE, 'exec'), names)
        self.function = names[name]
        if not callable(self.function):
            raise TypeError(f'`{name}` is the name of what runs for each shard, and here it is no function')
        if inspect.iscoroutinefunction(self.function):
            raise TypeError(f'`{name}` is an `async def`, and nothing here waits for anything: write a plain `def`')
        self.signature = parameters.Signature(name, self.function, tree, has_items)
        self.wants_job = self.signature.wants_job

    def __call__(self, inputs, item, _has_item, job):
        given, named = self.signature.bind(inputs, item, job)
        return self.function(*given, **named)


def defines(node, name):
    """Whether a statement of a module gives `name` a value."""
    match node:
        case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():
            return node.name == name
        case ast.Assign():
            return any(isinstance(target, ast.Name) and target.id == name for target in node.targets)
        case ast.Import() | ast.ImportFrom():
            return any((alias.asname or alias.name) == name for alias in node.names)
        case _:
            return False


def read_program(source, has_items):
    tree = ast.parse(source, FILE)
    if any(defines(node, 'run') for node in tree.body):
        return Function(tree, 'run', has_items)
    functions = [node.name for node in tree.body if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)]
    public = [name for name in functions if not name.startswith('_')]
    ends_in_expression = bool(tree.body) and isinstance(tree.body[-1], ast.Expr)
    if len(public) == 1 and (has_items or not ends_in_expression):
        return Function(tree, public[0], has_items)
    if len(public) > 1 and not ends_in_expression:
        raise TypeError(f'which one runs for each shard: {", ".join(public)}? Call it `run`')
    return Script(tree)


def stack_of(error):
    """The traceback without what calls the user's code."""
    report = traceback.TracebackException.from_exception(error, compact=True)
    part = report
    while part is not None:
        part.stack = traceback.StackSummary.from_list([frame for frame in part.stack if not frame.filename.startswith(OWN_FILES)])
        part = part.__cause__ or (None if part.__suppress_context__ else part.__context__)
    return ''.join(report.format()).strip()


def own_frame(error):
    """The innermost frame of the user's file."""
    own = [frame for frame in traceback.extract_tb(error.__traceback__) if frame.filename == FILE]
    return own[-1] if own else None


def place_of(error):
    """Line and column of the user's file in which it happened."""
    if isinstance(error, SyntaxError) and error.filename == FILE:
        return f'{FILE}:{error.lineno or 1}:{error.offset or 1}'
    frame = own_frame(error)
    return f'{FILE}:{frame.lineno}:{(frame.colno or 0) + 1}' if frame else ''


def lacks_module(error):
    """Whether the program's own imports fail, as they will on every device."""
    if not isinstance(error, ModuleNotFoundError):
        return False
    frame = own_frame(error)
    return frame is not None and frame.name == '<module>'


def message_of(error):
    if isinstance(error, SyntaxError):
        return error.msg
    if isinstance(error, ModuleNotFoundError) and error.name:
        name = error.name.partition('.')[0]
        if name in sys.stdlib_module_names:
            return f"No module named '{error.name}': browsers cannot have this part of the standard library"
        # Several distributions can share a namespace package, which has no file.
        if not getattr(sys.modules.get(name), '__file__', None):
            return f"No module named '{error.name}': name the package that has it in the job's `packages`"
    if isinstance(error, MemoryError) and not error.args:
        return 'the device has no more memory for this: keep less at a time, or give each run less to do'
    return str(error)


def explain(error, is_compiled):
    """Class and message, and a stack that ends with the place. Then the kind of failure, if it has one."""
    try:
        message = message_of(error)
    except Exception:
        message = 'its message cannot be shown'
    place = place_of(error)
    stack = f'{stack_of(error)}\n{place}' if is_compiled else place or f'{FILE}:'
    return '!' + json.dumps([f'{type(error).__name__}: {message}', stack, *_kind_of(error, message, is_compiled)])


def _kind_of(error: BaseException, message: str, is_compiled: bool) -> list[str]:
    """Returns a `FailureKind` of `shared/src/wire/failure_kind.rs`, or nothing."""
    if isinstance(error, ModuleNotFoundError) and (error.name or '').partition('.')[0] not in sys.stdlib_module_names:
        return ['missing-module' if is_compiled else 'missing-package']
    if not is_compiled:
        return ['invalid']
    if isinstance(error, RecursionError):
        return ['recursion']
    # CPython has no class for this error.
    return ['index-overflow'] if isinstance(error, OverflowError) and 'index-sized integer' in message else []


def no_input(prompt='', /):
    raise EOFError('nobody is there to answer `input()`: give the job what it asks for as args')
