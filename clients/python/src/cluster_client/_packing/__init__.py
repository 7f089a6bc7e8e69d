"""Packs calls with their code, files and packages, and unpacks their results. It runs on the caller."""
