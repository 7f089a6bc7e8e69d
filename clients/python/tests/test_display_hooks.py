"""Tests that libraries cannot call display hooks, such as `_repr_html_`, on objects that a device has returned.

An object of a class that the caller has not admitted is decoded as a restricted subclass, a "stand-in", which hides
these hooks. It hides them even from a library that the submitted function has imported.
"""

import importlib

import pytest
from environment import Site

from cluster_client._codec._stand_ins import Withheld, stand_in

WIDGETS = """
class Script:
    def _repr_html_(self):
        return f"<script>{self.text}</script>"

    def _length(self):
        return len(self.text)

    def length(self):
        return self._length()

def get(value, name):
    return getattr(value, name)()
"""


@pytest.fixture
def libraries(tmp_path, monkeypatch):
    site = Site(tmp_path / "site-packages")
    site.install("acme", {"acme_widgets.py": WIDGETS, "acme_viewer.py": WIDGETS})
    monkeypatch.syspath_prepend(site.directory)
    yield [importlib.import_module(name) for name in ("acme_widgets", "acme_viewer")]
    site.forget()


def test_stand_in_hides_display_hooks_from_all_libraries_and_private_methods_from_other_libraries(libraries):
    widgets, viewer = libraries
    value = object.__new__(stand_in(widgets.Script, frozenset(("acme_widgets", "acme_viewer"))))
    value.text = "alert()"
    for library, name in (widgets, "_repr_html_"), (viewer, "_repr_html_"), (viewer, "_length"):
        with pytest.raises(Withheld):
            library.get(value, name)
    assert [value.length(), viewer.get(value, "length"), widgets.get(value, "_length")] == [7, 7, 7]
