"""The global objects of installed packages and memmaps, as globals and as arguments."""

import copy
import json
import random
import subprocess
import sys

import pytest

from cluster_client import Cluster

UNITS = """
class Part:
    pass

class Config:
    def __init__(self):
        self.scale, self._factors, self.display = 1, [1], Part()
        self.display.width = 1

    def convert(self, x):
        return convert(x)

config = Config()
factors = config._factors

def convert(x):
    return x * config.scale * factors[0]
"""
SCRIPT = """
import json, sys, warnings, units, cluster_client
from units import config
warnings.simplefilter("ignore")

def tune(it, scale):
    it.scale, it._factors[0], it.display.width = scale, 2, 3

def initialize():
    units.config.scale = 5

def work():
    return [config.scale, config.display.width, units.convert(1)]

found = []
tune(config, 1000)
with cluster_client.Cluster() as cluster:
    found.append(cluster.submit(lambda: [config.scale, config is units.config]).result())
with cluster_client.ClusterExecutor() as pool:
    found.append(pool.submit(lambda it: [it.scale, it is sys.modules["units"].config, it.convert(1)], config).result())
    for scale in 1000, 7, 1000:
        tune(config, scale)
        found.append(pool.submit(work).result())
warnings.simplefilter("ignore", cluster_client.DeviceDiffers)  # With this initializer, `tune` has no effect there.
with cluster_client.ClusterExecutor(initializer=initialize) as pool:
    found.append(pool.submit(work).result()[0])
print(json.dumps(found))
"""


def test_changed_objects_of_libraries_keep_their_state(state, tmp_path):
    site = tmp_path / "site"
    record = site / "units-1.dist-info"
    record.mkdir(parents=True)
    (site / "units.py").write_text(UNITS)
    (record / "METADATA").write_text("Metadata-Version: 2.1\nName: units\nVersion: 1\n")
    (record / "RECORD").write_text("units.py,,\n")
    # The devices of the test server install nothing, so the program extends their path.
    state.packages = [{"name": "units", "version": "1", "imports": ["units"]}]
    setup = f"import sys; sys.path.append({str(site)!r})"
    prepare = f"_program._PROGRAM = {setup!r} + '\\n' + _program._PROGRAM"
    (tmp_path / "script.py").write_text(
        f"{setup}\nfrom cluster_client._packing._pickling import _program\n{prepare}\n{SCRIPT}"
    )
    done = subprocess.run([sys.executable, tmp_path / "script.py"], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout) == [
        [1000, True],
        [1000, False, 2000],
        [1000, 3, 2000],
        [7, 3, 14],
        [1000, 3, 2000],
        5,
    ]


@pytest.mark.scientific
def test_writable_memmap_that_a_function_uses_is_copied(pool, account, tmp_path):
    import numpy as np

    mapped = np.memmap(tmp_path / "array", np.int8, "w+", shape=4)
    mapped[:] = 3
    assert pool.submit(lambda: int(mapped[1])).result() == 3
    assert "read-only" in str(pool.submit(lambda: mapped.fill(1)).exception())
    assert "argument 2 " in str(pool.submit(max, 1, [mapped]).exception())
    with Cluster(**account) as cluster:
        assert cluster.submit(lambda: mapped.fill(1) or int(mapped[1])).result() == 1


@pytest.mark.scientific
def test_references_to_global_generators_follow_their_seeds(science):
    import numpy as np
    from scipy import stats

    prior, holder = stats.norm(2, 3), {"python": random.random.__self__}
    modern = np.random.Generator(np.random.get_bit_generator())

    def draw(seed):
        random.seed(seed)
        np.random.seed(seed)
        return [round(it, 9) for it in (prior.rvs(), holder["python"].random(), modern.random())]

    assert list(science.map(draw, range(4))) == [draw(seed) for seed in range(4)]


def test_global_generator_in_an_argument_is_copied_as_for_a_process(pool):
    generator = random.random.__self__
    expected = copy.copy(generator).random()
    assert pool.submit(lambda it: it.random(), generator).result() == expected
