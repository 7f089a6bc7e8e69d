"""Reads why a call has failed."""

from cluster_client import DeviceDiffers


def texts_of(error):
    """The message of an error, and its notes except the general ones."""
    notes = (it for it in getattr(error, "__notes__", ()) if not it.startswith(("With hybrid", "The map failed")))
    return [str(error), *(it.removesuffix(".") for it in notes)]


def doubts_of(future):
    """The reasons for which a call was doubted, or none if it has succeeded."""
    error = future.exception()
    assert error is None or isinstance(error, DeviceDiffers), repr(error)
    return texts_of(error) if error else []
