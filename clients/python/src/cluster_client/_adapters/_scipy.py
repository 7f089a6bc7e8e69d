"""scipy's sparse matrices, splines and result objects. Native code trusts indices, so decoders check them."""

from __future__ import annotations

import math
import sys
import types
from importlib import import_module
from typing import Any

import numpy as np

from .._codec import _format, _hashing, _registry
from .._codec._registry import PAIRS, Adapter
from ._numpy import check_range, checked_shape, explicit, ndarray

_SPARSE = ("csr", "csc", "bsr", "coo", "dia", "lil", "dok")
_PIECEWISE = ("PPoly", "CubicSpline", "CubicHermiteSpline", "PchipInterpolator", "Akima1DInterpolator")
#: The memory of the two empty lists that each row of a `lil` matrix has.
_LIL_ROW_BYTES = 128
#: scipy keeps the module of its array library in this attribute.
_ARRAY_MODULE = "_xp"
_CLASSES = """
    AndersonResult Anderson_ksampResult BinomTestResult Chi2ContingencyResult CramerVonMisesResult DunnettResult
    FitResult KstestResult LinregressResult MGCResult MedianTestResult OddsRatioResult PearsonRResult QuantileTestResult
    RelativeRiskResult SenSeasonalSlopesResult SiegelslopesResult SignificanceResult SobolResult TheilslopesResult
    TtestResult TukeyHSDResult WilcoxonResult BootstrapMethod MonteCarloMethod PermutationMethod DirectionalStats
    EmpiricalDistributionFunction OdeSolution BdfDenseOutput ConstantDenseOutput Dop853DenseOutput LsodaDenseOutput
    RadauDenseOutput RkDenseOutput CubatureRegion Bounds LbfgsInvHessProduct ClusterNode DisjointSet MannwhitneyuResult
"""
_HOLDERS = "_RichResult OptimizeResult RootResults OdeResult BVPResult _Bunch CrosstabResult MaximumFlowResult"
_PACKAGES = "cluster differentiate integrate interpolate linalg optimize signal sparse spatial special stats"


def _encode(encoder: Any, value: Any) -> Any:
    kind = type(value)
    if kind.__name__ == "OptimizeResult":
        return ["scipy.OptimizeResult", *encoder.pairs(value.items())]
    if (sparse := sys.modules.get("scipy.sparse")) and sparse.issparse(value):
        return _sparse_node(encoder, value)
    if kind.__module__.startswith("scipy.interpolate") and kind.__name__ in _PIECEWISE:
        parts = encoder.parts(value.c, value.x, value.extrapolate, int(value.axis))
        return ["scipy.PPoly", kind.__name__, *parts]
    return None


def _sparse_node(encoder: Any, matrix: Any) -> Any:
    if matrix.format == "coo":
        parts = (matrix.data, *(getattr(matrix, "coords", None) or (matrix.row, matrix.col)))
    elif matrix.format == "dia":
        parts = (matrix.data, matrix.offsets)
    else:
        rows = matrix.tocsr() if matrix.format in ("lil", "dok") else matrix
        parts = (rows.data, rows.indices, rows.indptr)
    parts = (parts[0], *(it.view(explicit(it.dtype)) for it in parts[1:]))
    is_array = type(matrix).__name__.endswith("_array")
    return ["scipy.sparse", matrix.format, is_array, [*map(int, matrix.shape)], *encoder.parts(*parts)]


def _sparse(decoder: Any, layout: str, is_array: Any, shape: Any, data: Any, *indices: Any) -> Any:
    if layout not in _SPARSE:
        raise ValueError("unknown sparse format")
    stored = "csr" if layout in ("lil", "dok") else layout
    kind = getattr(import_module("scipy.sparse"), f"{stored}_{'array' if decoder.value(is_array, bool) else 'matrix'}")
    shape, data = checked_shape(shape), ndarray(decoder, data, "biufc", {"bsr": 3, "dia": 2}.get(stored, 1))
    parts = [ndarray(decoder, it, "i", 1) for it in indices]
    decoder.implied += math.prod(filter(None, shape))
    if stored == "coo":
        for coordinates, size in zip(parts, shape, strict=True):
            check_range(coordinates, 0, size)
        return kind((data, tuple(parts)), shape=shape)
    if stored == "dia":
        (offsets,) = parts
        check_range(offsets, -shape[0], shape[1] + 1)
        return kind((data, offsets), shape=shape)
    columns, starts = parts
    check_range(starts, 0, len(columns) + 1)
    if (starts[1:] < starts[:-1]).any():
        raise ValueError("the rows of a sparse matrix are out of order")
    matrix = kind((data, columns, starts), shape=shape)
    matrix.check_format(full_check=True)
    if layout == "lil":
        decoder.spend(_LIL_ROW_BYTES * len(starts))
    elif layout == "dok":
        matrix.sum_duplicates()
        entries = matrix.tocoo()
        rows = getattr(entries, "coords", None) or (entries.row, entries.col)
        _hashing.check_keys([*zip(*(it.tolist() for it in rows))] if len(rows) > 1 else rows[0].tolist())
    return matrix.asformat(layout)


def _piecewise(decoder: Any, name: Any, coefficients: Any, breaks: Any, extrapolate: Any, axis: Any) -> Any:
    interpolate = import_module("scipy.interpolate")
    coefficients, breaks = ndarray(decoder, coefficients, "fc"), ndarray(decoder, breaks, "f", 1)
    checked = interpolate.PPoly(coefficients, breaks)
    extrapolate, axis = decoder.value(extrapolate, (bool, str)), decoder.value(axis, int)
    if name not in _PIECEWISE or extrapolate not in (True, False, "periodic") or not 0 <= axis < checked.c.ndim - 1:
        raise ValueError("invalid piecewise polynomial")
    return getattr(interpolate, name).construct_fast(checked.c, checked.x, extrapolate, axis)


def _optimize_result(decoder: Any, *nodes: Any) -> Any:
    result = import_module("scipy.optimize").OptimizeResult(decoder.pairs(nodes))
    _finish(result)
    return result


def _prepare(fields: dict[str, Any]) -> None:
    if isinstance(module := fields.get(_ARRAY_MODULE), types.ModuleType) and module.__name__.endswith("numpy"):
        fields[_ARRAY_MODULE] = None


def _finish(result: Any) -> None:
    # `repr` searches `_order_keys` once for each key.
    if isinstance(result, dict) and type(getattr(result, "_order_keys", [])) not in (list, tuple):
        raise TypeError("the order of a result's keys is not a list")
    if _ARRAY_MODULE in _format.fields_of(result):
        _format.set_fields(result, {_ARRAY_MODULE: import_module("scipy._lib._array_api").array_namespace(np.empty(0))})


def _reduce(value: Any) -> Any:
    """A k-d tree is built again, because its state is raw memory with this machine's pointers and widths."""
    if type(value).__name__ not in ("KDTree", "cKDTree"):
        return None
    return type(value), (value.data, value.leafsize, True, False, True, value.boxsize)


ADAPTER = Adapter(
    _encode,
    {"scipy.sparse": _sparse, "scipy.PPoly": _piecewise, "scipy.OptimizeResult": _optimize_result},
    keys={"scipy.OptimizeResult": PAIRS},
    classes=_registry.names("scipy", _CLASSES),
    holders=_registry.names("scipy", _HOLDERS),
    importable=_registry.names("scipy", _PACKAGES),
    prepare=_prepare,
    finish=_finish,
    iterates=lambda name: name is None,
    is_numeric=True,
    reduce=_reduce,
)
