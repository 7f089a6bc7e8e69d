"""Runs tasks on devices: batches them into jobs, and follows those until each task has its result."""
