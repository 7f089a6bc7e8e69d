"""Decodes, checks and shows the results of tasks."""
