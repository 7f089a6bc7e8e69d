"""Counts the primes below five million with an ordinary process pool.

python -m cluster_client run examples/primes.py
"""

import math
import multiprocessing

LIMIT, BLOCK = 5_000_000, 25_000


def count_primes(start: int) -> int:
    numbers = range(max(start, 2), start + BLOCK)
    return sum(all(number % divisor for divisor in range(2, math.isqrt(number) + 1)) for number in numbers)


if __name__ == "__main__":
    with multiprocessing.Pool() as pool:
        print(sum(pool.map(count_primes, range(0, LIMIT, BLOCK))), "primes")
