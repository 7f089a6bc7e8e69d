"""scikit-learn's data sets and results. Estimators pass their attributes to native code, so none is listed."""

from typing import Any

from .._codec import _registry
from .._codec._registry import Adapter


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
    # Since 1.9, the tasks of a search carry a context for callbacks, and the search itself, even without any callback.
    volatile=frozenset(("root_uuid", "init_time", "refit_time_")),
)
