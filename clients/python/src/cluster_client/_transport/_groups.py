"""The options that restrict a job to a device group or hide it from other keys, and the guard of `results="pickle"`."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from .._errors import ClusterError
from ._api import ApiClient

#: The options, as the API spells them. Its `group` is inside `requires`.
_RESTRICTIONS = ("group", "verifyOn", "private", "results")


def merged(common: Mapping[str, Any], own: Mapping[str, Any]) -> dict[str, Any]:
    """Merges a call's fields over its client's. Neither None nor other requirements lift a restriction."""
    layers = [_with_flat_group(common), _with_flat_group(own)]
    fields = {name: it for layer in layers for name, it in layer.items() if it is not None or name not in _RESTRICTIONS}
    if "group" in fields:
        fields["requires"] = {**(fields.get("requires") or {}), "group": fields.pop("group")}
    return fields


def _with_flat_group(fields: Mapping[str, Any]) -> dict[str, Any]:
    group, required = fields.get("group"), group_of(fields)
    if group is not None and required not in (None, group):
        raise ValueError(f"group={group!r} contradicts the group {required!r} in requires=. Give only one")
    return {**fields, "group": required if group is None else group}


def group_of(fields: Mapping[str, Any]) -> Any:
    """The group in the fields of a submission, or None."""
    requires = fields.get("requires")
    return requires.get("group") if isinstance(requires, Mapping) else None


def is_private(fields: Mapping[str, Any]) -> bool:
    """Whether a job submitted with these fields is hidden from other API keys."""
    return bool(fields.get("private") or group_of(fields))


def restrictions_of(fields: Mapping[str, Any]) -> dict[str, Any]:
    """The keywords that restrict another executor as these fields restrict a submission."""
    return {"group": group_of(fields), "verify_on": fields.get("verifyOn"), "private": fields.get("private")}


class Guard:
    """Checks the restrictions of a client's jobs before anything of them is uploaded."""

    def __init__(self, api: ApiClient, *, may_unpickle: bool) -> None:
        self._api, self._may_unpickle = api, may_unpickle
        # The server's group names. None until they have been fetched.
        self._known: list[str] | None = None

    def check(self, fields: Mapping[str, Any]) -> None:
        """Raises unless the groups that `fields` name exist, and its results are safe to read."""
        self.check_options(fields)
        self.check_with_server(fields)

    def check_options(self, fields: Mapping[str, Any]) -> None:
        """Validates the options `results=` and `result_types=`, which needs no request to the server."""
        if "resultTypes" in fields and not self._may_unpickle:
            raise TypeError("Cluster returns JSON values: use ClusterExecutor for result_types=")
        if "results" in fields:
            self._check_results(fields)

    def check_with_server(self, fields: Mapping[str, Any]) -> None:
        """Raises unless the device groups that a job's options name exist. The server's list of groups is cached."""
        names = [it for it in (group_of(fields), fields.get("verifyOn")) if it is not None]
        if not names:
            return
        if self._known is None or any(it not in self._known for it in names):
            self._known = [it["name"] for it in self._api.get("/api/groups")["groups"]]
        for name in names:
            if name not in self._known:
                raise ClusterError(
                    f"There is no group {name!r}, or all its invites are revoked. This server has: "
                    f"{', '.join(self._known[:10]) or 'none'}. An admin creates one with `cluster invite --group NAME`"
                )

    def _check_results(self, fields: Mapping[str, Any]) -> None:
        if not self._may_unpickle:
            raise TypeError("Cluster returns JSON values: use ClusterExecutor for results=")
        if fields["results"] != "pickle":
            raise ValueError(f'results must be "pickle" or None, not {fields["results"]!r}')
        if group_of(fields) is None:
            raise ValueError(
                'results="pickle" lets devices run code on this machine, so it needs group= with devices that you '
                "trust. verify_on= is not enough, because other devices then compute too"
            )
        http = self._api.http
        if not http.is_loopback and not http.url.lower().startswith("https://"):
            raise ValueError(
                f'results="pickle" would let anyone on the network to {http.url} run code on this machine. '
                "Use HTTPS, or a tunnel to localhost"
            )
