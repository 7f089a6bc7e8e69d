"""Runs calls in processes on this machine."""
