"""Types and helpers that all layers on the caller's machine use."""
