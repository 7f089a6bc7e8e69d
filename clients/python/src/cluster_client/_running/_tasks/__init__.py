"""The records that all ways of running calls share: a `Task`, and an `Attempt` to run tasks on a device."""
