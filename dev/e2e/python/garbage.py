"""A job that counts how much cyclic garbage exists at once. `python garbage.py` prints the counts of this machine."""

import collections
import gc
import json
import sys


def most_agents(lifetime, live_objects):
    """Each agent refers to itself, and is dropped after `lifetime` others were made."""
    counts = collections.Counter()

    class Agent:
        def __init__(self):
            self.itself, self.path = self, [[it] for it in range(20)]
            counts['now'] += 1
            counts['most'] = max(counts['most'], counts['now'])

        def __del__(self):
            counts['now'] -= 1

    heap = [[] for _ in range(live_objects)]
    gc.collect()
    recent = collections.deque(maxlen=lifetime)
    for _ in range(25_000):
        recent.append(Agent())
    del heap
    return counts['most']


def run():
    """The agents die in the young, the middle and the oldest generation."""
    return [most_agents(1, 200_000), most_agents(200, 0), most_agents(200, 200_000), most_agents(2000, 0)]


if __name__ == '__main__':
    json.dump(run(), sys.stdout)
