"""The one rule that decides whether a device's result counts.

A *doubt* is a reason to believe that a call has behaved differently than it would on this machine. A pool with local
processes computes a doubted call there. In any other pool, the call raises.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import NamedTuple

from ..._codec._exceptions import printable
from ..._common._notices import MAX_CHARACTERS, MAX_NOTICES
from ..._common._protocol import DEVICE_TEMPORARY, MAX_OUTPUT_BYTES, SETUP
from ..._errors import ADVICE_FILTERS, CannotTravel, DeviceDiffers, advice, has_consent, words_of
from ..._support._notices import Explain
from ..._support._task import Outcome, Postponed
from .._files._sharing import ItemFiles
from ._outcomes import Message, started_among
from ._unread import summary_of

#: The kind of the doubt that a call's own exception causes, if a local process can try the call too.
RAISED = "raised"
#: The kinds for which a device's exception looks like an ordinary one, such as `FileNotFoundError`. A program that
#: handles those would continue with a wrong idea of its own files or variables.
_MISLEADING = {"variable", "variables", "environment", "library environment"} | {
    f"file {it}" for it in ("open", "stat", "list", "write", "remove")
}
#: The start of a path in the device's temporary directory, also as JSON spells it for a Windows caller.
_TEMPORARY_PREFIXES = [f"{DEVICE_TEMPORARY}/".replace("/", separator).encode() for separator in ("/", r"\\")]
_MAX_NAMES = 100


class Doubt(NamedTuple):
    #: The position of the call in its item, or `SETUP` for all of them.
    position: int
    kind: str
    #: The cause and the remedy.
    text: str

    @property
    def can_be_accepted(self) -> bool:
        """False if the call has not run to its end, so that there is no result to accept."""
        return self.kind not in ("withheld", RAISED)

    @property
    def is_accepted(self) -> bool:
        return self.can_be_accepted and has_consent(self.text)


class Acceptable(str):
    """The text of a doubt that the user may overrule."""

    __slots__ = ()

    def how_to_accept(self) -> str:
        """Returns a sentence with the flag or the filter for this doubt. A device may have chosen parts of its text."""
        cause = re.split(r"[.,:;]\s", advice(self), maxsplit=1)[0]
        if ADVICE_FILTERS:
            means = f'pass --accept "{words_of(cause)}"'
        else:
            pattern = re.sub(r"[^\w ]", ".", cause)
            means = f'call warnings.filterwarnings("ignore", "{pattern}")'
        return f"If that cannot affect your results, {means}"


class Caller(NamedTuple):
    """The knowledge of this machine with which a device's reports about one function are judged."""

    name: str
    #: For each kind of notice, the function that turns its text into a sentence, or into None if it does not matter.
    kinds: Mapping[str, Explain]
    #: The reason for each global variable that was not sent to devices.
    withheld: Mapping[str, str]
    #: The same kind of functions for the sections that list names, and which concern all calls of an item.
    lists: Mapping[str, Explain]
    #: Returns a sentence for each of the variables that libraries have read, if this machine has another value.
    library_variables: Callable[[object], Iterable[str]]
    #: Whether a hybrid run must reject results that differ only slightly from local ones.
    is_compared: bool
    has_one_process: bool


def doubts_about(
    message: Message, caller: Caller, files: ItemFiles, *, can_run_locally: bool, is_sample: bool = False
) -> Iterator[Doubt]:
    """Yields the reasons why the calls of a result must not count, the most specific first.

    With `can_run_locally`, a doubt costs only time, so mere suspicions count too. `is_sample` means that the result
    only serves a comparison.
    """
    name, sections = caller.name, message.sections
    for position, kind, text in notices_in(message):
        if kind == "global" and isinstance(caller.withheld.get(text), Acceptable):  # With consent, it is sent.
            yield Doubt(position, kind, caller.withheld[text])
        elif kind == "global" and text in caller.withheld:
            yield Doubt(position, "withheld", f"{name} cannot travel: {caller.withheld[text]}")
        elif kind == "font":  # Two ordinary machines draw other pixels too.
            if can_run_locally and caller.is_compared and (sentence := caller.kinds[kind](text)):
                remedy = "If that is expected, pass compare=False"
                yield Doubt(position, kind, f"{name} {sentence.partition('. ')[0]}. {remedy}")
        elif kind in caller.kinds and (sentence := caller.kinds[kind](text)):
            yield Doubt(position, kind, f"{name} {sentence}")
    for position, kind, sentence in files.differences(
        sections.get("files"), message.outcomes, can_run_locally=can_run_locally, is_sample=is_sample
    ):
        yield Doubt(position, f"file {kind}", f"{name} {sentence}")
    for sentence in caller.library_variables(sections.get("variables")):
        yield Doubt(SETUP, "variables", f"{name} {sentence}")
    # A hybrid run has a stricter rule for state: the whole function stays in its own processes.
    for section, explain in () if can_run_locally and "state" in sections else caller.lists.items():
        for sentence in filter(None, map(explain, _names_in(sections.get(section)))):
            yield Doubt(SETUP, section, f"{name} {sentence}")
    errors = [(n, it) for n, (_, it) in enumerate(started_among(message.outcomes)) if it is not None]
    for position, error in errors if can_run_locally else ():
        yield Doubt(position, RAISED, f"A device raised {summary_of(error)}")
    if sum(len(text) for _, text in message.output) > MAX_OUTPUT_BYTES:
        remedy = "Print less, lower chunksize, or write a file to outputs="
        yield Doubt(SETUP, "output", f"{name} prints more than the 1 MiB that a device may return. {remedy}")
    # A traceback may name a temporary file too.
    if not errors and any(it in message.content for it in _TEMPORARY_PREFIXES):
        text = "returns or prints the path of a temporary file, which would exist only on the device"
        yield Doubt(SETUP, "temporary", f"{name} {text}. Return its content, or write it to outputs=")


def notices_in(message: Message) -> Iterator[tuple[int, str, str]]:
    """Yields the position, kind and text of each well-formed notice, up to a limit for each call and kind."""
    notices = message.sections.get("notices")
    counts: Counter[tuple[int, str]] = Counter()
    for notice in notices if isinstance(notices, list) else ():
        match notice:
            case (int(position), str(kind), str(text)) if position >= SETUP:
                counts[position, kind] += 1
                if counts[position, kind] <= 3 * MAX_NOTICES:
                    yield position, kind, printable(text[:MAX_CHARACTERS])


def _names_in(section: object) -> list[str]:
    names = section[:_MAX_NAMES] if isinstance(section, list) else ()
    return [printable(it[:200]) for it in names if isinstance(it, str)]


def fail_doubted(outcomes: list[Outcome], doubts: Iterable[Doubt]) -> None:
    """Makes each doubted call fail, unless the user has consented to the difference.

    A call that has raised keeps its exception, with the doubts as notes, unless that exception would mislead.
    """
    of_call: dict[int, list[Doubt]] = {}
    for doubt in doubts:
        of_call.setdefault(doubt.position, []).append(doubt)
    common = of_call.pop(SETUP, [])
    for position in range(len(outcomes)) if common else [it for it in of_call if it < len(outcomes)]:
        if not isinstance(outcomes[position][1], Postponed):
            outcomes[position] = _judged(outcomes[position], [*of_call.get(position, ()), *common])


def _judged(outcome: Outcome, doubts: list[Doubt]) -> Outcome:
    error = outcome[1]
    for doubt in doubts:
        is_open = doubt.kind in _MISLEADING or error is None
        if doubt.kind == "withheld" or (is_open and not has_consent(doubt.text)):
            cause, error = error, (CannotTravel if doubt.kind == "withheld" else DeviceDiffers)(doubt.text)
            error.__cause__ = cause
            doubts = [it for it in doubts if it.text != doubt.text]
            break
    if error is None:
        return outcome
    notes = vars(error).setdefault("__notes__", []) if doubts else []
    for note in dict.fromkeys(advice(f"{it.text}.") for it in doubts):
        if note not in notes:
            notes.append(note)
    return None, error
