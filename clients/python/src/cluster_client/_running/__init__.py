"""Takes each task through the cache, and then to devices or local processes. It runs on the caller."""
