"""Estimates how often two people in a room share a birthday, with `ClusterExecutor` in place of a process pool.

python examples/birthdays.py
"""

from random import Random

from cluster_client import ClusterExecutor

ROOMS = 10_000


def chance(people: int) -> float:
    random = Random(people)
    return sum(len(set(random.choices(range(365), k=people))) < people for _ in range(ROOMS)) / ROOMS


if __name__ == "__main__":
    sizes = [10, 23, 40, 60]
    with ClusterExecutor() as pool:
        for people, estimate in zip(sizes, pool.map(chance, sizes)):
            print(f"{people} people: {estimate:.0%}")
