"""Results whose classes come from libraries, or are made by them."""

import argparse
import dataclasses
import decimal
import functools
import http
import io
import ipaddress
import pathlib
import random
import statistics
import textwrap
import time
import urllib.parse
import warnings

import attrs
import hostile
import pytest
import values
from environment import offered

from cluster_client import CannotTravel, Cluster, ClusterError, ClusterExecutor, DeviceDiffers
from cluster_client._codec._decoder import loads
from cluster_client._codec._encoder import Encoder, dumps
from cluster_client._codec._format import Unsupported, skipped_method
from cluster_client._codec._registry import Policy
from cluster_client._codec._stand_ins import class_of


def returned(value, *classes):
    back = loads(dumps(value, classes), classes)
    assert type(back) is type(value)
    return back


def test_plain_values_of_the_standard_library():
    for value in [
        urllib.parse.urlparse("https://example.org/a?b"),
        decimal.Decimal("1.5").as_tuple(),
        statistics.linear_regression([1, 2], [2, 4]),
        statistics.NormalDist(1, 2),
        argparse.Namespace(a=[1]),
        http.HTTPStatus.NOT_FOUND,
        ipaddress.ip_interface("10.0.0.1/8"),
        pathlib.PureWindowsPath("c:/a"),
        time.gmtime(0),
    ]:
        assert returned(value) == value
    assert returned(time.gmtime(0)).tm_gmtoff == 0
    file, generator = io.BytesIO(b"abc"), random.Random(1)
    file.seek(1)
    assert returned(file).read() == b"bc" and returned(generator).random() == generator.random()


def test_library_classes_are_unsupported_in_encoded_arguments():
    """pandas arguments use the format, and fall back to `pickle`, which also sends what a class needs."""
    with pytest.raises(Unsupported):
        dumps(http.HTTPStatus.OK)


def test_record_with_mismatched_fields_is_an_error():
    message = dumps(decimal.Decimal(1).as_tuple(), ()).replace(b"sign digits", b"digits sign")
    with pytest.raises(CannotTravel, match="DecimalTuple with other fields"):
        loads(message)


def test_record_in_an_exception_is_kept_unless_it_is_printed():
    error = RuntimeError(argparse.Namespace(a=1))
    error.options = error.args[0]
    back = returned(error)
    assert (back.args, back.options) == (("Namespace(a=1)",), error.options)


def test_exception_arrives_without_an_attribute_whose_class_is_not_imported(acme):
    error = ValueError("kept")
    error.box, error.data = acme.Box(b"a"), b"b"
    back = loads(dumps(error, ()).replace(b'"acme"', b'"acne"'))
    assert (repr(back), vars(back)) == (repr(error), {"box": None, "data": b"b"})


def test_generated_methods_are_recognized_on_devices(pool):
    def make():
        import difflib
        import pstats

        return difflib.SequenceMatcher(a="a", b="a").find_longest_match(), pstats.StatsProfile(1.0, {})

    local = make()
    back = pool.submit(make).result()
    assert back == local and [*map(type, back)] == [*map(type, local)]


def test_skipped_pickling_hook_is_doubted():
    class Interned:
        def __new__(cls):
            return object.__new__(cls)

    class Missing:
        def __reduce__(self):
            return "MISSING"

    class Copied:
        def __reduce__(self):
            return type(self), ()

    class Restored:
        def __setstate__(self, state): ...

    class Trimmed:
        def __getstate__(self): ...

    @dataclasses.dataclass(frozen=True, slots=True)
    class Slotted:
        x: int

    methods = {Interned: "__new__", Missing: "__reduce__", Restored: "__setstate__", Trimmed: "__getstate__"}
    for kind, method in methods.items():
        with pytest.raises(DeviceDiffers, match=f"{kind.__name__}, which was copied .* its {method} did not run"):
            returned(kind(), kind)
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        returned([Copied(), values.Pair(1, 2), Order(Key("a"))], Copied, values.Pair, Order, Key)
        returned(Slotted(1), Slotted)


@attrs.frozen(cache_hash=True)
class Key:
    _name: str


@attrs.define
class Order:
    key: Key
    lines: list = attrs.Factory(list)


@attrs.define(slots=False)
class Loose:
    order: Order


def test_attrs_instances_come_back(pool):
    def make():
        key = Key("a")
        return {key: Loose(Order(key, [1]))}

    back = pool.submit(make).result()
    assert back == make() and back[Key("a")].order.key is next(iter(back))


def test_pydantic_models_keep_their_state_without_validation():
    pydantic = pytest.importorskip("pydantic")
    from typing import Generic, TypeVar

    T = TypeVar("T")
    validated = []

    class Box(pydantic.BaseModel, Generic[T], frozen=True):
        content: T

    class Size(Box[int]):
        pass

    class Names(pydantic.RootModel[list[str]]):
        pass

    class Item(pydantic.BaseModel, extra="allow"):
        size: Size
        names: Names
        price: float = 1.0
        _secret: list = pydantic.PrivateAttr(default_factory=list)

        def model_post_init(self, _):
            validated.append(self)

    item = Item(size=Size(content=1), names=["a"], colour="red")
    item._secret.append(item.size)
    back = returned(item, Box, Size, Names, Item)
    assert back == item and len(validated) == 1
    assert (back.model_fields_set, back.colour) == (item.model_fields_set, "red")
    assert back._secret[0] is back.size and back.model_dump_json() == item.model_dump_json()
    assert returned({item.size: item}, Box, Size, Names, Item)[item.size] == item


def test_mpmath_numbers_keep_their_digits():
    mpmath = pytest.importorskip("mpmath")
    with mpmath.workdps(60):
        numbers = [+mpmath.pi, -mpmath.mpf(8), mpmath.mpf(0), mpmath.inf, -mpmath.inf, mpmath.sqrt(-2) + 1]
    assert returned(numbers) == numbers and mpmath.isnan(returned(mpmath.nan))


def test_images_come_back_as_pixels():
    pillow = pytest.importorskip("PIL.Image")
    image = pillow.frombytes("RGB", (3, 2), bytes(range(0, 180, 10)))
    image.info["dpi"] = 72, 72
    for sent in [*map(image.convert, ["1", "L", "P", "RGBA", "CMYK", "F"]), image.quantize(4)]:
        assert returned(sent) == sent


def test_data_classes_of_any_library_come_back(acme):
    measure = acme.Measure(1.5)
    measure.original = "1.50"
    table = acme.Table(code=acme.Code("AB"), rows=acme.Rows([measure]), span=acme.Span(1, 3), box=acme.Box(3))
    table[acme.Code("key")] = acme.Ordered(a=1)
    exact = loads(dumps(table, ()), (), Policy([acme.Table, *map(type, table.values())]))
    assert type(exact) is acme.Table and [*map(type, exact.values())] == [*map(type, table.values())]
    back = loads(dumps(table, ()), (), Policy(packages=frozenset(["acme"])))
    assert back == table and [*map(class_of, back.values())] == [*map(type, table.values())]
    assert (vars(back), repr(back["rows"])) == ({"source": "device"}, "[Measure(1.50)]")
    assert (back["code"].is_valid, back["span"].length(), back["box"].area()) == (True, 2, 9)


def test_library_class_with_a_pickling_hook_is_rejected_by_encoder_and_decoder(acme):
    with pytest.raises(Unsupported, match=r"acme\.Restores"):
        dumps(acme.Restores(), ())
    message = hostile.message(["library.record", "acme", "Restores", None, ["dict"]])
    with pytest.raises(ClusterError, match="cannot be rebuilt"):
        loads(message)
    with pytest.raises(DeviceDiffers, match="its __setstate__ did not run"):
        loads(message, (), Policy([acme.Restores]))
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", DeviceDiffers)
        assert type(loads(message, (), Policy([acme.Restores]))) is acme.Restores


def test_an_admitted_class_makes_its_cached_views_again(acme):
    graph, encoder = acme.Graph(), Encoder(admitted=["Graph"])
    graph.name = type(graph.nodes).__name__
    back = loads(encoder.message(encoder.attempt(graph)), (), Policy([acme.Graph]))
    assert vars(back) == {"name": "Bag"} and type(back.nodes) is acme.Bag


def test_stand_in_names_the_remedy_for_each_difference(acme):
    money, code = loads(dumps([acme.Money(150), acme.Code("AB")], ()))
    for use in lambda: money + money, lambda: code.is_valid:
        with pytest.raises(CannotTravel, match=r"acme\.\w+\.\w+ does not run .* result_types=(?=.*Money)(?=.*Code)"):
            use()
    with pytest.raises(CannotTravel, match=r"result_types=\[acme.Bag"):
        list(loads(dumps(acme.Bag(), ())))
    with pytest.raises(DeviceDiffers, match=r"Code\.__eq__ does not run"):
        _ = code == "ab"
    money.cents = 1
    with pytest.raises(DeviceDiffers, match=r"Money\.__str__ does not run"):
        str(money)
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", DeviceDiffers)
        assert (code == "ab", str(money)) == (False, "Money(cents=1)")


class Narrow(textwrap.TextWrapper):
    pass


def test_result_types_admits_further_classes(pool, account):
    for kind in textwrap.TextWrapper, Narrow:
        with pytest.raises(CannotTravel, match=f"{kind.__name__}.* result_types="):
            pool.submit(kind, 3).result()
        [back] = pool.map(kind, [3], result_types=[kind])
        assert type(back) is kind and back.wrap("ab cd") == ["ab", "cd"]
    error = pool.submit(lambda: [textwrap.TextWrapper(), Narrow()]).exception()
    assert "result_types=[textwrap.TextWrapper, test_records.Narrow]" in str(error)
    assert "result_types" not in str(pool.submit(lambda: [Narrow(), iter([])]).exception())
    for wrong in Narrow, ["Narrow"], "Narrow", iter([Narrow]):
        with pytest.raises(TypeError, match="must be a list of classes"):
            ClusterExecutor(**account, result_types=wrong)
    with pytest.raises(TypeError, match="use ClusterExecutor"):
        Cluster(**account, result_types=[Narrow])


@pytest.mark.scientific
def test_joblib_runs_locally_instead_of_returning_a_stand_in_without_its_operators(state):
    import joblib
    from dateutil.relativedelta import relativedelta

    from cluster_client.joblib import RanLocally

    state.packages = offered(joblib="joblib", dateutil="python-dateutil")
    tasks = [joblib.delayed(relativedelta)(days=1)]
    with joblib.parallel_config(backend="cluster"), pytest.warns(RanLocally, match="result_types="):
        assert joblib.Parallel()(tasks)[0] * 2 == relativedelta(days=2)
    with joblib.parallel_config(backend="cluster", result_types=[relativedelta]), warnings.catch_warnings():
        warnings.simplefilter("error", RanLocally)
        assert joblib.Parallel()(tasks)[0] * 2 == relativedelta(days=2)


def test_parameters_of_lmfit_come_back_unless_they_have_a_formula():
    lmfit = pytest.importorskip("lmfit")
    fit = lmfit.Model(lambda x, a, b: a * x + b).fit([1, 3, 5.5, 7], x=[0, 1, 2, 3], a=1, b=1)
    assert returned(fit.params).dumps() == fit.params.dumps()
    fit.params.add("c", expr="a + b")
    with pytest.raises(Unsupported, match="has a constraint"):
        dumps(fit.params, ())


@pytest.mark.slow
def test_unit_registry_keeps_its_options_and_definitions(state):
    pint = pytest.importorskip("pint")
    units, before = pint.UnitRegistry(system="cgs"), pint.get_application_registry().get()
    for definition in "dog_year = 52 * day = dy", "sheep = [flock]", "@alias meter = metro":
        units.define(definition)
    units.formatter.default_format = "~P"

    def convert(age):
        return (age + 1 * units.dy).to("day"), str((2 * units.metro / units.sheep).to_base_units()), units.kilosheep

    pint.set_application_registry(units)
    try:
        with ClusterExecutor() as pool:
            assert pool.submit(convert, 1 * units.dog_year).result() == convert(1 * units.dog_year)
            units.enable_contexts("sp")
            assert "UnitRegistry with contexts" in str(pool.submit(convert, 0).exception())
    finally:
        pint.set_application_registry(before)


def scientific_results():
    import numpy as np
    from scipy import integrate, interpolate, optimize, stats
    from sklearn.utils import Bunch

    a, b = np.array([1.0, 2, 3, 5, 8, 9]), np.array([2.0, 4, 7, 9, 1, 12])
    return {
        "line": stats.linregress(a, b),
        "pearson": stats.pearsonr(a, b),
        "t": stats.ttest_ind(a, b),
        "binomial": stats.binomtest(3, 10),
        "described": stats.describe(a),
        "bootstrap": stats.bootstrap((a,), np.mean, n_resamples=20, method="basic", rng=np.random.default_rng(1)),
        "ode": integrate.solve_ivp(lambda _, y: -y, (0, 1), [1.0], dense_output=True),
        "bounded": optimize.minimize(optimize.rosen, [1.3, 0.7], bounds=[(0, 2)] * 2),
        "root": optimize.root_scalar(lambda x: x - 1, bracket=(0, 3)),
        "spline": interpolate.CubicSpline(a, [a, b], axis=1),
        "svd": np.linalg.svd([a, b]),
        "polynomial": np.polynomial.Polynomial.fit(a, b, 1),
        "bunch": Bunch(data=a),
        "generator": np.random.default_rng(1),
    }


def test_results_of_scipy_keep_their_classes_and_methods(science):
    def used(it):
        return [
            *it["line"],
            it["line"].intercept_stderr,
            *it["pearson"].confidence_interval(),
            *it["t"].confidence_interval(),
            *it["binomial"].proportion_ci(),
            *it["described"].minmax,
            it["bootstrap"].bootstrap_distribution.size,
            *it["ode"].sol(0.5),
            it["bounded"].hess_inv.todense().size,
            *it["bounded"].x.round(2),
            it["root"].root,
            *it["spline"].derivative()(4.0),
            *it["svd"].S,
            it["polynomial"](4.0),
            *it["bunch"].data,
            it["generator"].random(),
        ]

    remote, local = science.submit(scientific_results).result(), scientific_results()
    assert [*map(type, remote.values())] == [*map(type, local.values())]
    assert used(remote) == pytest.approx(used(local))
    assert "LinregressResult(slope=" in repr(remote)


def test_record_is_found_in_another_private_module():
    stats = pytest.importorskip("scipy.stats")
    result = stats.linregress([1, 2, 3], [1, 2, 4])
    module = type(result).__module__.encode()
    assert loads(dumps(result, ()).replace(module, module[:-1] + b"_")) == result


def test_new_that_only_allocates_is_no_cause_for_doubt_in_result_types():
    def allocate(cls):
        return object.__new__(cls)

    class Dispatched:
        __new__ = functools.wraps(allocate)(lambda cls: allocate(cls))

    class Single:
        def __new__(cls):
            return vars(cls).get("instance") or object.__new__(cls)

    assert [skipped_method(Dispatched, is_named=it) for it in (True, False)] == [None, "__new__"]
    assert skipped_method(Single, is_named=True) == "__new__"
