"""The runtime's `job` object: the values that a checkpoint keeps, and those that it rejects."""

import binascii
import dataclasses
import random
import subprocess
import sys
from pathlib import Path

import pytest
import runtime
import values


@pytest.fixture
def host(tmp_path):
    return runtime.Host(tmp_path)


def checkpoint_error():
    return runtime.module("checkpoints").CheckpointError


def resumed(host, value, classes=()):
    first, second = host.job(), host.job()
    first.classes = second.classes = list(classes)
    first.checkpoint(value)
    return second.restored


def test_checkpoint_keeps_values_exact(host):
    assert host.job().restored is None
    for seed in range(200):
        value = values.generated(random.Random(seed))
        assert values.same(resumed(host, value, values.CLASSES), value), seed


def test_arrays_and_frames_are_exact(host):
    arrays = pytest.importorskip("arrays", reason="needs numpy, pandas and scipy", exc_type=ImportError)
    saved = arrays.examples()
    for back, value in zip(resumed(host, saved), saved, strict=True):
        arrays.assert_same(back, value)


def test_checkpoint_keeps_shared_references(host):
    rng, best = random.Random(1), [1]
    back = resumed(host, {"rng": rng, "best": best, "all": [best, [1], (rng, best)]})
    assert back["all"][0] is back["best"] is back["all"][2][1] is not back["all"][1]
    assert back["all"][2][0] is back["rng"]


def test_cycles_and_repetitions_are_kept(host):
    tower = []
    for _ in range(60):
        tower = [tower, tower]
    state = {"tower": tower}
    state["self"] = state
    back = resumed(host, state)
    assert back["self"] is back and back["tower"][0] is back["tower"][1]


def test_stored_checkpoint_with_shared_objects_is_read(host):
    np = pytest.importorskip("numpy")
    pytest.importorskip("scipy")
    stored = bytes.fromhex(Path(__file__).with_name("stored_checkpoint.hex").read_text())
    best, again, bits, generator, grid, matrix = runtime.module("checkpoints").loads(stored, tuple, {})
    assert best is again and best == [1] and generator.bit_generator is bits
    assert generator.random() == np.random.default_rng(1).random()
    assert grid.tolist() == matrix.data.tolist() == [0.5]


def test_random_generators_resume_from_a_checkpoint(host):
    np = pytest.importorskip("numpy")
    plain, legacy = random.Random(1), np.random.RandomState(1)
    kinds = ("MT19937", "PCG64", "PCG64DXSM", "Philox", "SFC64")
    modern = [np.random.Generator(getattr(np.random, it)(1)) for it in kinds]

    def draw(plain, legacy, modern):
        # Each leaves half of a pair of numbers in its state.
        halves = [(it.integers(9**9, dtype=np.uint32), it.spawn(1)[0].random()) for it in modern]
        return plain.gauss(0, 1), legacy.normal(), halves

    draw(plain, legacy, modern)
    assert draw(*resumed(host, (plain, legacy, modern))) == draw(plain, legacy, modern)


def test_global_generators_are_restored_when_the_checkpoint_is_first_read(host):
    np = pytest.importorskip("numpy")

    def draw():
        return random.gauss(0, 1), np.random.normal()

    draw()
    runtime.module("seeding").reseed(7)
    setup = draw()
    host.job().checkpoint("state")
    expected = [draw(), draw()]
    runtime.module("seeding").reseed(7)
    job = host.job()
    assert draw() == setup
    draw()
    assert [(job.restored, draw()) for _ in range(2)] == [("state", it) for it in expected]
    runtime.module("seeding").reseed(7)
    assert draw() == setup


def test_numpy_may_be_imported_after_the_checkpoint_is_read(host):
    generator = pytest.importorskip("numpy.random")
    generator.random()
    host.job().checkpoint(1)
    code = (
        "import runtime, sys\nruntime.module('imports').install()\nhost = runtime.Host(sys.argv[1])\n"
        "host.job().checkpoint(host.job().restored)\nruntime.module('seeding').reseed(0)\n"
        "assert host.job().restored == 1 and 'numpy' not in sys.modules\n"
        "import numpy\nprint(numpy.random.random())"
    )
    printed = subprocess.check_output([sys.executable, "-c", code, host.file.parent], cwd=Path(__file__).parent)
    assert float(printed) == generator.random()


def test_rows_before_the_checkpoint_are_kept(host):
    def rows(job, end):
        yield {"header"}
        row = []
        for number in range(job.restored or 0, end):
            row[:] = [number]
            yield row
            job.checkpoint(number + 1)

    first, second = host.job(), host.job()
    first.dump_rows(rows(first, 2))
    text, note = second.dump_rows(rows(second, 3))
    assert (text, note) == ('{"$rows":[["header"],[0],[1],[2]]}', "Changed in the result: a set to a sorted list")


@dataclasses.dataclass
class Walker:
    position: int


def test_classes_of_the_program_are_found_by_name(host, monkeypatch):
    monkeypatch.setattr(runtime.module("imports"), "own_modules", {__name__})
    assert resumed(host, Walker(3)) == Walker(3)
    monkeypatch.delitem(globals(), "Walker")
    with pytest.raises(checkpoint_error(), match=r"instance of test_checkpoints\.Walker: define it before"):
        _ = host.job().restored


def test_unsupported_checkpoint_value_is_named_in_the_error(host):
    with pytest.raises(TypeError, match=r"value\['rows'\]\[0\] has the type list_iterator"):
        host.job().checkpoint({"rows": [iter([])]})
    with pytest.raises(TypeError, match="a number from 0 to 1, not str"):
        host.job().progress("0.5")


def test_a_damaged_checkpoint_is_an_error(host):
    host.job().checkpoint([0.5] * 20)
    data = host.file.read_bytes()

    def forged(old, new):
        message = data[8:].replace(old, new)
        return data[:4] + binascii.crc32(message).to_bytes(4, "little") + message

    for damaged in b"", data[:-1], data[:-1] + b"\0", forged(b'"floats"', b'"pickle"'), forged(b",160]", b",152]"):
        host.file.write_bytes(damaged)
        with pytest.raises(checkpoint_error(), match="the checkpoint of this shard is damaged"):
            _ = host.job().restored


def test_runtime_of_devices_has_the_adapters(real_pool, science):
    def round_trip():
        import numpy as np
        import pandas as pd
        from scipy import stats

        checkpoints = __import__("_cluster.checkpoints").checkpoints
        value = random.Random(1), np.arange(3), pd.Series([1.5]), stats.linregress([1, 2], [2, 4])
        return checkpoints.loads(checkpoints.dumps(value, (), {}), tuple, {})

    generator, array, series, line = science.submit(round_trip).result()
    assert (generator.random(), [*array], [*series], line.slope) == (random.Random(1).random(), [0, 1, 2], [1.5], 2)
