"""Gives this interpreter the caller's time zone.

Emscripten's C library ignores `TZ`. Its `localtime` and `mktime` ask JavaScript's `Date`, which has the volunteer's
zone, so `Date` is replaced by a subclass that has the caller's.
"""

from __future__ import annotations

import importlib
import itertools
import json
import sys
from typing import Any

from .._common._protocol import END_YEAR

#: The body of a function of `runtime` (Emscripten's module) and `json`.
_SCRIPT = """
const [starts, periods, endYear] = JSON.parse(json);
const Base = Date.Base ?? Date;
const DAY = 864e5;
const NAME_BYTES = 128;

const calendarOf = (year) => `${new Base(Base.UTC(year, 0)).getUTCDay()} ${new Base(Base.UTC(year, 2)).getUTCDay()}`;
function periodAt(time) {
  const year = new Base(time).getUTCFullYear();
  if (year >= endYear) {
    let same = endYear - 1;
    while (calendarOf(same) !== calendarOf(year) && same > endYear - 28) same -= 1;
    time += Base.UTC(same, 0) - Base.UTC(year, 0);
  }
  let [low, high] = [0, starts.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (starts[middle] * 1000 <= time) low = middle + 1;
    else high = middle;
  }
  return periods[low];
}
const offsetAt = (time) => periodAt(time)[0] * 1000;
// A local time that is skipped or repeated has the offset from before the transition.
function instantOf(local) {
  const [before, after] = [offsetAt(local - DAY), offsetAt(local + DAY)];
  return local - (offsetAt(local - before) !== before && offsetAt(local - after) === after ? after : before);
}

// `tm_zone` is one of the two pointers in `tzname`.
const name = Date.nameBuffer ?? runtime._malloc(NAME_BYTES);
runtime._tzset();
runtime.HEAPU32.fill(name, runtime._tzname >>> 2, (runtime._tzname >>> 2) + 2);

class Zoned extends Base {
  constructor(...given) {
    super(...(given.length > 1 ? [instantOf(Base.UTC(...given))] : given));
  }
  getTimezoneOffset() {
    // Callers multiply by 60 and truncate, which must not lose a second of an offset such as 0:53:28.
    const [seconds] = periodAt(this.getTime());
    return -(seconds + (seconds % 60 ? Math.sign(seconds) / 1e6 : 0)) / 60;
  }
  getYear() {
    return this.getFullYear() - 1900;
  }
}
for (const field of ['FullYear', 'Month', 'Date', 'Day', 'Hours', 'Minutes', 'Seconds']) {
  Zoned.prototype[`get${field}`] = function () {
    const [seconds, abbreviation] = periodAt(this.getTime());
    // The C library asks for the seconds only of the time that it converts.
    if (field === 'Seconds') runtime.stringToUTF8(abbreviation, name, NAME_BYTES);
    return new Base(this.getTime() + seconds * 1000)[`getUTC${field}`]();
  };
}
globalThis.Date = Object.assign(Zoned, { Base, nameBuffer: name });
"""


def write(time: Any, values: dict[str, Any], _: object) -> None:
    """Applies the values of `_packing/_calls/_time_zone.py`."""
    if sys.platform != "emscripten":
        return
    zone = json.dumps([list(itertools.accumulate(values["steps"])), values["periods"], END_YEAR])
    install = importlib.import_module("js").Function.new("runtime", "json", _SCRIPT)
    install(importlib.import_module("pyodide_js")._module, zone)
    vars(time).update(values["constants"])
