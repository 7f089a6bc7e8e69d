"""Results must have the same bytes on x86, whose computed NaNs have the sign bit set, and on ARM, whose have not."""

import array
import json
import math

import pytest

from cluster_client import ClusterExecutor
from cluster_client._codec._decoder import loads
from cluster_client._codec._encoder import dumps
from cluster_client._device._pickled import packed

X86, ARM = math.copysign(math.nan, -1), math.copysign(math.nan, 1)
NUMPY_VALUES = [
    *(f"np.array([1, nan, -0.0], '{dtype}')" for dtype in ("f2", "f4", "f8", ">f4", ">f8", "O")),
    *(f"np.array([complex(nan, 1), complex(1, nan)], '{dtype}')" for dtype in ("c8", "c16", ">c16")),
    "np.float32(nan)",
    "np.array([[1, nan], [2, 3]], order='F')",
    "np.full((4, 4), nan)[::2, 1:]",
    "np.array([(-1, (nan, 2), (nan,))], [('id', 'i1'), ('at', 'f4', 2), ('inner', [('x', '>f8')])])",
    "np.ma.masked_array([nan, nan], [True, False], fill_value=nan)",
    "pd.DataFrame({'a': [1.5, nan], 'b': ['x', nan]}, index=[nan, 2.0])",
    "pd.Series(pd.arrays.FloatingArray(np.array([nan, 1]), np.array([False, False])))",
    "scipy.sparse.csr_matrix(np.array([[0, nan]]))",
    "scipy.optimize.OptimizeResult(x=np.array([nan]), fun=np.float64(nan))",
]


def assert_same_bytes(make):
    x86, arm = (dumps(make(nan), (), is_result=True) for nan in (X86, ARM))
    assert x86 == arm == dumps(make(ARM), ())


@pytest.mark.parametrize(
    "make",
    [
        lambda nan: (nan, complex(1, nan)),
        lambda nan: [1.5, nan, -0.0, -math.inf] * 10,
        lambda nan: array.array("f", [nan] * 20),
        lambda nan: ValueError([nan] * 20),
    ],
)
def test_python_values_do_not_show_the_processor(make):
    assert_same_bytes(make)
    assert packed(make(X86), (), ()) == packed(make(ARM), (), ())


@pytest.mark.parametrize("source", NUMPY_VALUES)
def test_arrays_and_frames_do_not_show_the_processor(source):
    names = {"np": pytest.importorskip("numpy"), "pd": pytest.importorskip("pandas")}
    pytest.importorskip("scipy.optimize")
    names["scipy"] = pytest.importorskip("scipy")
    assert_same_bytes(lambda nan: eval(source, names | {"nan": nan}))


def test_images_do_not_show_the_processor():
    image = pytest.importorskip("PIL.Image")
    assert_same_bytes(lambda nan: image.frombytes("F", (2, 1), array.array("f", [nan, -1]).tobytes()))


def test_all_other_bits_are_kept():
    np = pytest.importorskip("numpy")
    payloads = np.array([0xFFFF_8040, 0x7FC0_07A2, 0xFF80_0000], "u4").view("f4")
    for value in payloads, np.array([X86]).view("i8"), np.empty((0, 2)):
        assert loads(dumps(value, is_result=True)).tobytes() == value.tobytes()
    own = np.array([X86])
    dumps(own, is_result=True)
    assert np.signbit(own[0]), "the program's array has changed"
    assert np.signbit(loads(dumps(own))[0]), "an argument has changed"


def filled(sign):
    return [math.copysign(math.nan, sign)] * 20


# A server can require checks of a job whose client has not asked for them.
@pytest.mark.parametrize("options", [{"redundancy": "quorum"}, {}])
def test_devices_return_the_same_bytes(state, options):
    with ClusterExecutor(**options) as pool:
        results = list(pool.map(filled, [-1, 1], chunksize=1))
    assert all(math.isnan(it) for result in results for it in result)
    assert len({json.dumps(it["value"]) for job in state.jobs for it in job.results}) == 1
