"""Measures the search for secrets: which files of some directories it refuses, and its CPU time for large inputs.

python benchmarks/secret_search.py [DIRECTORY ...]
"""

from __future__ import annotations

import random
import sys
import time
from pathlib import Path

from cluster_client._transport._named_secrets import named_secrets

_COMPILED = (".pyc", ".so", ".a", ".lib", ".node", ".o")
_MAX_FILE_BYTES = 5 << 20


def list_refused(directory: Path) -> None:
    paths = [it for it in directory.rglob("*") if it.is_file() and set(it.suffixes).isdisjoint(_COMPILED)]
    sizes = {it: size for it in paths if (size := it.stat().st_size) <= _MAX_FILE_BYTES}
    refused = {it: found for it in sizes if (found := named_secrets(it.read_bytes(), file_name=it.name))}
    for path, findings in refused.items():
        sys.stdout.write(f"  {path.relative_to(directory)}: {findings[0].name} = {findings[0].value[:24]!r}\n")
    sys.stdout.write(f"{directory}: {len(refused)} of {len(sizes):,} files, of {sum(sizes.values()) / 1e6:.0f} MB\n")


def time_inputs() -> None:
    inputs = {
        "random bytes": random.Random(1).randbytes(100_000_000),
        "CSV": b"123,4.5678,alpha beta,2026-01-01\n" * 3_000_000,
        "NDJSON with a column `token`": b"".join(b'{"id":%d,"token":"word%d"}\n' % (n, n) for n in range(500_000)),
    }
    for name, content in inputs.items():
        start = time.process_time()
        named_secrets(content)
        sys.stdout.write(f"{name}: {(time.process_time() - start) * 1e9 / len(content):.1f} CPU seconds for each GB\n")


if __name__ == "__main__":
    for argument in sys.argv[1:]:
        list_refused(Path(argument))
    time_inputs()
