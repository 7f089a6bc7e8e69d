"""scikit-learn's data sets and results. Estimators pass their attributes to native code, so none is listed."""

from .._codec import _registry
from .._codec._registry import Adapter

_registry.STATE_COPIERS.add("sklearn.base")
ADAPTER = Adapter(holders=["sklearn.Bunch"], importable=["sklearn.utils"], is_numeric=True)
