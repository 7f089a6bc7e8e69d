"""Sending the caller's functions and classes as source, with their state."""
