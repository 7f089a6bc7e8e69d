"""The rules that derive the inputs of calls from the log of their accesses."""

import os

import pytest

from cluster_client._cache._observing._usage import Move, Read, Write, usage_of
from cluster_client._cache._observing._versions import CONTENT, EXAMINED, NAMES

DATA, TABLE, SCRATCH, COPY, OUT = map(os.path.abspath, ["data", "data/table", "scratch", "scratch/copy", "out"])

#: Each log, with its inputs and the reads that count as the calls have left them.
LOGS = {
    "listing after a failed mkdir": ([Write(DATA), Read(NAMES, DATA, 1)], {(NAMES, DATA): 1}, []),
    "listing of a new directory": ([Write(DATA, True), Read(NAMES, DATA, 1)], {}, [(NAMES, DATA)]),
    "file in a new directory": ([Write(SCRATCH, True), Read(CONTENT, COPY, 1)], {}, [(CONTENT, COPY)]),
    "sibling with a longer name": ([Write(OUT, True), Read(CONTENT, OUT + "2", 1)], {(CONTENT, OUT + "2"): 1}, []),
    "read before creating": ([Read(CONTENT, OUT, None), Write(OUT, True)], {(CONTENT, OUT): None}, []),
    "first version": ([Read(CONTENT, OUT, 1), Write(OUT), Read(CONTENT, OUT, 2)], {(CONTENT, OUT): 1}, []),
    "missing output": ([Read(EXAMINED, OUT, None), Write(OUT, True)], {}, []),
    "test before appending": ([Read(EXAMINED, OUT, 1, True), Write(OUT, start=3)], {}, []),
    "size before appending": ([Read(EXAMINED, OUT, 1), Write(OUT, start=3)], {(EXAMINED, OUT): 1}, []),
    "test without writing": ([Read(EXAMINED, OUT, 1, True)], {(EXAMINED, OUT): 1}, []),
    "test before reading": ([Read(EXAMINED, TABLE, 1, True), Read(CONTENT, TABLE, 1)], {(CONTENT, TABLE): 1}, []),
    "listing before removing": ([Read(NAMES, DATA, 1), Write(DATA)], {(NAMES, DATA): 1}, []),
    "file moved into a new directory": (
        [Write(SCRATCH, True), Write(COPY, True), Move(TABLE, COPY), Read(CONTENT, COPY, 1)],
        {(CONTENT, TABLE): 1},
        [],
    ),
    "moved with its new directory": (
        [Write(SCRATCH, True), Move(TABLE, COPY), Move(SCRATCH, OUT), Read(CONTENT, f"{OUT}{os.sep}copy", 1)],
        {(CONTENT, TABLE): 1},
        [],
    ),
    "moved directory": ([Write(SCRATCH, True), Move(DATA, SCRATCH), Read(NAMES, SCRATCH, 1)], {(NAMES, DATA): 1}, []),
    "atomic write": ([Write(COPY, True), Write(OUT), Move(COPY, OUT), Read(CONTENT, OUT, 1)], {}, [(CONTENT, OUT)]),
    "atomic write of compiled code": ([Write(COPY), Write(OUT, True), Move(COPY, OUT)], {}, []),
}


@pytest.mark.parametrize("name", LOGS)
def test_inputs_of_a_log(name):
    log, inputs, own_reads = LOGS[name]
    usage = usage_of(log)
    assert (usage.inputs, usage.own_reads) == (inputs, own_reads)


@pytest.mark.parametrize(("starts", "start"), [([3, 5], 3), ([3, None], None), ([None, 3], None)])
def test_output_is_a_range_only_if_it_was_only_appended_to(starts, start):
    assert usage_of([Write(OUT, start=it) for it in starts]).outputs == {OUT: start}


def test_renaming_a_file_does_not_look_at_the_earlier_renames():
    comparisons = []

    class Watched(str):
        def startswith(self, prefix):
            comparisons.append(prefix)
            return super().startswith(prefix)

    moves = [Move(f"{TABLE}{number}", Watched(f"{COPY}{number}")) for number in range(100)]
    assert usage_of([*moves, Read(CONTENT, f"{COPY}7", 1)]).inputs == {(CONTENT, f"{TABLE}7"): 1}
    assert len(comparisons) <= len(moves)
