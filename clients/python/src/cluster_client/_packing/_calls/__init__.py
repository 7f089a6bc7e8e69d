"""Prepares calls: packs them into tasks, with the settings of this process."""
