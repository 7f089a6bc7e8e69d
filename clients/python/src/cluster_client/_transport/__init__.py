"""Finding the server, and requests to it."""
