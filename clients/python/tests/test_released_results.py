"""Honest results that earlier releases returned. They keep their fields, equality, text and `isinstance`."""

import copy
import dataclasses
import importlib
import json
import pickle
import subprocess
import types

import pytest

from cluster_client import ClusterExecutor
from cluster_client._codec._decoder import loads
from cluster_client._codec._encoder import dumps
from cluster_client._codec._format import fields_of

pytestmark = pytest.mark.filterwarnings("error::cluster_client.DeviceDiffers")


def returned(value):
    return loads(dumps(value, ()))


def test_objects_of_an_unknown_library(acme):
    measure = acme.Measure(1.5)
    measure.original = "1.50"
    sent = [measure, acme.Code("AB"), acme.Span(1, 3), acme.Box(3), acme.Size(2, "a"), acme.Money(150)]
    for value in [*sent, acme.Options(a=sent), acme.Box(acme.Box([1]))]:
        first = returned(value)
        for back in first, copy.deepcopy(first), pickle.loads(pickle.dumps(first)):
            assert isinstance(back, type(value)) and fields_of(back) == fields_of(value)
            assert back == value and value == back and back == returned(value) and (back != value) is False
            assert (repr(back), str(back), f"{back}") == (repr(value), str(value), f"{value}")
    assert returned(keys := {acme.Money(1), acme.Money(2), acme.Code("a")}) == keys
    assert returned(acme.Money(1)) != acme.Money(2) and returned(acme.Box(1)) != returned(acme.Box(2))
    assert returned(acme.Code("AB")) == acme.Code("ab") and returned(acme.Options(a=1)).a == 1
    assert returned(acme.Span(1, 3))._replace(end=4)._asdict() == {"start": 1, "end": 4}


def test_dataclass_with_methods(acme):
    small, large = returned([acme.Size(1, "b"), acme.Size(2, "a")])
    assert sorted([large, small]) == [small, large] and acme.Size(0) < small <= acme.Size(1)
    assert returned({acme.Size(1): "found"})[acme.Size(1, "other")] == "found"
    assert dataclasses.asdict(small) == {"width": 1, "note": "b"} and dataclasses.replace(small, width=2) == large
    with pytest.raises(dataclasses.FrozenInstanceError):
        small.width = 3


def test_classes_without_code_keep_their_exact_type(acme):
    for value in acme.Point(1, "a"), acme.Rows([1]), acme.Ordered(a=1):
        assert (type(returned(value)), returned(value)) == (type(value), value)


def test_exceptions_of_libraries(acme):
    standard = [json.JSONDecodeError("a", "b", 0), subprocess.TimeoutExpired("ls", 1, b"out")]
    for error in [*standard, acme.Rejected("age")]:
        back = returned(error)
        assert isinstance(back, type(error)) and type(back).__qualname__ == type(error).__qualname__
        assert (str(back), repr(back), back.args, vars(back)) == (str(error), repr(error), error.args, vars(error))
    assert [*map(type, returned(standard))] == [*map(type, standard)]


def test_special_names_that_hold_plain_data():
    described = {"typestr": "<f8", "shape": (1,), "data": bytes(8)}
    for value in types.SimpleNamespace(__version__="1", __globals__=[]), {"__metadata__": {"a": 1}}, described:
        assert returned(value) == value


@pytest.mark.scientific
@pytest.mark.parametrize(
    "expression",
    [
        "stats.anderson_ksamp([a, b])",
        "stats.chi2_contingency([a, b])",
        "stats.contingency.crosstab(a, b)",
        "stats.contingency.odds_ratio([[1, 2], [3, 4]])",
        "stats.contingency.relative_risk(1, 5, 2, 7)",
        "stats.cramervonmises(a, 'norm')",
        "stats.directional_stats([a, b])",
        "stats.ks_2samp(a, b)",
        "stats.mannwhitneyu(a, b)",
        "stats.median_test(a, b)",
        "stats.quantile_test(a)",
        "stats.spearmanr(a, b)",
        "stats.theilslopes(a, b)",
        "stats.wilcoxon(a, b)",
        "optimize.Bounds(a, b)",
        "integrate.solve_ivp(lambda _, y: -y, (0, 1), a, 'BDF', dense_output=True).sol",
        "cluster.hierarchy.to_tree(cluster.hierarchy.linkage([a, b]))",
        "cluster.hierarchy.DisjointSet(a)",
        "np.poly1d(a)",
        "np.polynomial.Chebyshev(a)",
        "np.unique_counts(a)",
        "np.lib.NumpyVersion('2.0.0')",
        "np.exceptions.AxisError(2, 1)",
    ],
)
@pytest.mark.filterwarnings("ignore:p-value", "ignore:Parameter")
def test_scientific_objects_keep_their_exact_type(expression):
    names = {it: pytest.importorskip(f"scipy.{it}") for it in ("stats", "optimize", "integrate", "cluster")}
    value = eval(expression, names | {"np": importlib.import_module("numpy"), "a": [1.0, 2, 5], "b": [2.0, 4, 9]})
    back = returned(value)
    assert type(back) is type(value) and dumps(back, ()) == dumps(value, ())


def test_object_of_a_real_library_keeps_its_methods_and_can_be_sent_again(state):
    yaml = pytest.importorskip("yaml")
    state.packages = [{"name": "pyyaml", "version": yaml.__version__, "imports": ["yaml"]}]
    local = yaml.compose("a: [1, 2]")
    with ClusterExecutor() as pool:
        back = pool.submit(yaml.compose, "a: [1, 2]").result()
        assert isinstance(back, yaml.MappingNode) and repr(back) == repr(local)
        assert back.end_mark.get_snippet() == local.end_mark.get_snippet()
        assert yaml.serialize(back) == yaml.serialize(local)
        assert pool.submit(lambda it: (type(it) is yaml.MappingNode, it.tag), back).result() == (True, local.tag)
