"""Validates the options of hybrid execution, and rejects options that cannot be combined with it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

#: The options that `hybrid=True` rejects because local processes cannot honour them, each with advice for the user.
_EXCLUDED = {
    "seed": "Seed each call from its arguments",
    "deterministic": "Local processes have real clocks",
    "timeout_ms": "A local call is never killed. Pass a timeout where you wait for the result",
    "files": "Local processes have no /data. Use share=",
    "max_tasks_per_child": "Reset the state that a call depends on at its start",
}
#: The further options that `replace_pools(hybrid=True)` rejects, because it leaves the set-up of local processes to the
#: program's own pools.
_EXCLUDED_FOR_REPLACED = {
    "initializer": "Give the initializer to the pool",
}


def excluding_option(options: Mapping[str, Any], *, is_replacing: bool = False) -> str | None:
    """Returns the name of the first option that cannot be used with `hybrid=True`."""
    for name in _EXCLUDED | _EXCLUDED_FOR_REPLACED if is_replacing else _EXCLUDED:
        value = options.get(name)
        if value or (name == "seed" and value is not None):
            return name
    env = options.get("env")
    if is_replacing and isinstance(env, Mapping) and any(value is not None for value in env.values()):
        return "env"
    return None


def check_options(options: Mapping[str, Any], *, is_replacing: bool = False) -> None:
    """Raises `ValueError` for an option that cannot be used with `hybrid=True`."""
    name = excluding_option(options, is_replacing=is_replacing)
    if name == "env":
        raise ValueError(
            "env= cannot set values together with hybrid=True. Set them in your shell, and give only their names"
        )
    if name:
        remedy = (_EXCLUDED | _EXCLUDED_FOR_REPLACED)[name]
        raise ValueError(f"{name}= cannot be used together with hybrid=True. {remedy}")


def check_counts(*, hybrid: object, local_workers: object, compare: object) -> None:
    """Raises `ValueError` if `local_workers` is not a positive integer, or if an option needs `hybrid=True`.

    The options that need it are `local_workers=` and `compare=False`.
    """
    if not hybrid and (local_workers is not None or not compare):
        option = "compare=False" if local_workers is None else "local_workers="
        raise ValueError(f"{option} needs hybrid=True")
    if local_workers is not None and (type(local_workers) is not int or local_workers < 1):
        raise ValueError(f"local_workers= must be an integer of at least 1, not {local_workers!r}")
