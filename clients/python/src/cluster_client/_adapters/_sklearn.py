"""scikit-learn's data sets and results. Estimators pass their attributes to native code, so none is listed."""

from typing import Any

from .._codec import _registry
from .._codec._registry import Adapter

#: In newer releases, each task of a search carries a context for callbacks, and the search itself.
_CONTEXT_MARKS = ("root_uuid", "init_time")
_SEARCH_TIMES = ("refit_time_", "mean_fit_time", "std_fit_time", "mean_score_time", "std_score_time")


def _reduce(value: Any) -> Any:
    """The state of a neighbour tree has indices of this machine's width, which a device would reject."""
    if type(value).__module__ not in ("sklearn.neighbors._kd_tree", "sklearn.neighbors._ball_tree"):
        return None
    return (*value.__reduce__(), None, None, _set_tree_state) if hasattr(value, "get_arrays") else None


def _set_tree_state(tree: Any, state: tuple[Any, ...]) -> None:
    data, indices, nodes, *rest = state
    _, own_indices, own_nodes, _ = type(tree)([[0.0]]).get_arrays()
    tree.__setstate__((data, indices.astype(own_indices.dtype), nodes.astype(own_nodes.dtype), *rest))


_registry.STATE_COPIERS.add("sklearn.base")
ADAPTER = Adapter(
    holders=["sklearn.Bunch"],
    importable=["sklearn.utils"],
    is_numeric=True,
    reduce=_reduce,
    volatile=frozenset(_CONTEXT_MARKS + _SEARCH_TIMES),
)
