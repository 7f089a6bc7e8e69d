"""attrs generates the methods of the caller's classes. Nothing is from its package, so this file always loads."""

from .._codec import _registry

_registry.STATE_COPIERS.add("attr._make")
_registry.CACHES.add("_attrs_cached_hash")
_registry.REPR_GUARDS.add("already_repring")
