"""The name of one of the program's variables, in any of its processes."""

from typing import NamedTuple


class Variable(NamedTuple):
    module: str
    #: The qualified name of the class whose attribute it is, or "" for a global.
    class_name: str
    name: str
