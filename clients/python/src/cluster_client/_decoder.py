"""The released name of `loads`, which pickles of pandas arguments refer to."""

from ._codec._decoder import loads

__all__ = ["loads"]
