"""Talks to the server, and guards what is sent to it."""
