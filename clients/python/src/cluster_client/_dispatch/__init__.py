"""The path of a call: packed, queued, submitted, followed, and turned into a value or an exception."""
