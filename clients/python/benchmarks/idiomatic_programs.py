"""Programs of plain Python as researchers write the calls of a pool, for `native.py`.

They use generator expressions, tuples, data classes and `random` more than loops over numbers. Each is deterministic,
and takes a few tenths of a second in native CPython.
"""

import heapq
import itertools
import math
import random
import re
import statistics
from collections import Counter, defaultdict, deque, namedtuple
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any


# Operations research: an emergency ward with priorities.
@dataclass(order=True)
class Event:
    time: float
    kind: str = field(compare=False)
    patient: object = field(compare=False, default=None)


@dataclass
class Patient:
    number: int
    urgency: int
    arrived: float


def emergency_ward(seed: int = 1, patients: int = 45_000, doctors: int = 4) -> object:
    rng = random.Random(seed)
    events, waits, free = [Event(0.0, "arrival")], defaultdict(list), doctors
    waiting: list[tuple[int, int, Patient]] = []
    count = 0
    while events:
        event = heapq.heappop(events)
        if event.kind == "arrival":
            count += 1
            patient = Patient(count, rng.choices([1, 2, 3], weights=[1, 3, 6])[0], event.time)
            heapq.heappush(waiting, (patient.urgency, patient.number, patient))
            if count < patients:
                heapq.heappush(events, Event(event.time + rng.expovariate(3.6), "arrival"))
        else:
            free += 1
        while free and waiting:
            _, _, patient = heapq.heappop(waiting)
            free -= 1
            waits[patient.urgency].append(event.time - patient.arrived)
            heapq.heappush(events, Event(event.time + rng.expovariate(1.0), "departure", patient=patient))
    return {
        urgency: (round(statistics.fmean(times), 6), round(statistics.median(times), 6))
        for urgency, times in sorted(waits.items())
    }


# Optimisation: a genetic algorithm for a knapsack.
def knapsack_evolution(seed: int = 2, generations: int = 200, size: int = 60, items: int = 40) -> object:
    rng = random.Random(seed)
    weights = [rng.randint(1, 30) for _ in range(items)]
    values = [rng.randint(1, 100) for _ in range(items)]

    def fitness(genome: Any) -> Any:
        weight = sum(w for w, taken in zip(weights, genome) if taken)
        return sum(v * taken for v, taken in zip(values, genome)) if weight <= 300 else 300 - weight

    def crossover(a: Any, b: Any) -> Any:
        cut = rng.randrange(1, items)
        return a[:cut] + b[cut:], b[:cut] + a[cut:]

    population = [[rng.choice((0, 1)) for _ in range(items)] for _ in range(size)]
    for _ in range(generations):
        children = sorted(population, key=fitness, reverse=True)[:2]
        while len(children) < size:
            mother, father = (max(rng.sample(population, 3), key=fitness) for _ in range(2))
            for child in crossover(mother, father):
                children.append([1 - gene if rng.random() < 0.02 else gene for gene in child])
        population = children
    return max(map(fitness, population))


# Genomics: reads, k-mers and open reading frames.
def sequence_survey(seed: int = 3, reads: int = 8000) -> object:
    rng = random.Random(seed)
    genome = "".join(rng.choices("ACGT", weights=[3, 2, 2, 3], k=20_000))
    complement = str.maketrans("ACGT", "TGCA")
    kmers: Counter[str] = Counter()
    frames, report = [], []
    for number in range(reads):
        start = rng.randrange(len(genome) - 100)
        original = genome[start : start + 100]
        read = "".join(rng.choice("ACGT") if rng.random() < 0.03 else base for base in original)
        errors = sum(a != b for a, b in zip(read, original))
        if number % 2:
            read = read.translate(complement)[::-1]
        kmers.update(read[i : i + 6] for i in range(len(read) - 5))
        frames += [len(match.group()) for match in re.finditer(r"ATG(?:...)*?(?:TAA|TAG|TGA)", read)]
        report.append(f"read{number:05d}\t{errors}\t{(read.count('G') + read.count('C')) / len(read):.2f}")
    return kmers.most_common(3), statistics.mean(frames), report[-1]


# Statistics: clustering, with a bootstrap of the spread.
def cluster_points(seed: int = 4, count: int = 2500, k: int = 6) -> object:
    rng = random.Random(seed)
    points = [tuple(rng.gauss(group % k, 1.2) for _ in range(4)) for group in range(count)]

    def distance(p: Any, q: Any) -> Any:
        return math.sqrt(sum((a - b) ** 2 for a, b in zip(p, q)))

    centres = rng.sample(points, k)
    for _ in range(15):
        members = defaultdict(list)
        for point in points:
            members[min(range(k), key=lambda c: distance(point, centres[c]))].append(point)
        centres = [tuple(sum(column) / len(column) for column in zip(*group)) for _, group in sorted(members.items())]
    spread = [min(distance(point, centre) for centre in centres) for point in points]
    means = sorted(statistics.fmean(rng.choices(spread, k=len(spread))) for _ in range(100))
    return round(means[2], 6), round(means[-3], 6), round(statistics.stdev(spread), 6)


# Epidemiology: an outbreak on a network of contacts.
@dataclass
class Person:
    age: int
    state: str = "S"
    days: int = 0
    contacts: set[int] = field(default_factory=set)


def outbreak(seed: int = 5, size: int = 3500, days: int = 120) -> object:
    rng = random.Random(seed)
    people = [Person(age=rng.randint(0, 90)) for _ in range(size)]
    for i, person in enumerate(people):
        for j in rng.sample(range(size), 4):
            if j != i:
                person.contacts.add(j)
                people[j].contacts.add(i)
    for person in rng.sample(people, 10):
        person.state = "I"
    history = []
    for _ in range(days):
        exposed = [p for p in people if p.state == "S" and any(people[j].state == "I" for j in p.contacts)]
        for person in exposed:
            sick = sum(1 for j in person.contacts if people[j].state == "I")
            if rng.random() < 1 - 0.96**sick:
                person.state, person.days = "I", 0
        for person in people:
            if person.state != "S":
                person.days += 1
                if person.days > rng.uniform(5, 9) and person.state == "I":
                    person.state = "R"
                elif person.days > 40:
                    person.state = "S"
        history.append(Counter(p.state for p in people))
    peak, counts = max(enumerate(history), key=lambda pair: pair[1]["I"])
    return peak, sorted(counts.items())


# Chemistry: Gillespie's method for an enzyme.
REACTIONS = [
    (0.002, {"E": 1, "S": 1}, {"ES": 1}),
    (0.1, {"ES": 1}, {"E": 1, "S": 1}),
    (0.3, {"ES": 1}, {"E": 1, "P": 1}),
    (0.05, {"P": 1}, {"S": 1}),
]


def enzyme_kinetics(seed: int = 6, steps: int = 70_000) -> object:
    rng = random.Random(seed)
    amounts, now, trace = {"E": 100, "S": 500, "ES": 0, "P": 0}, 0.0, []
    for _ in range(steps):
        rates = [rate * math.prod(amounts[name] for name in needs) for rate, needs, _ in REACTIONS]
        total = sum(rates)
        now += rng.expovariate(total)
        threshold = rng.random() * total
        chosen = next((i for i, bound in enumerate(itertools.accumulate(rates)) if bound >= threshold), len(rates) - 1)
        _, needs, makes = REACTIONS[chosen]
        for name, count in needs.items():
            amounts[name] -= count
        for name, count in makes.items():
            amounts[name] += count
        trace.append((now, amounts["P"]))
    return round(now, 5), round(statistics.fmean(p for t, p in trace if t > now / 2), 5)


# Linguistics: a bigram model of an invented language.
def word_statistics(seed: int = 7, sentences: int = 22_000) -> object:
    rng = random.Random(seed)
    syllables = [c + v for c in "ptkmnsl" for v in "aiu"]
    vocabulary = ["".join(rng.choice(syllables) for _ in range(rng.randint(1, 3))) for _ in range(1500)]
    cumulative = list(itertools.accumulate(1 / rank for rank in range(1, len(vocabulary) + 1)))
    text = " ".join(
        f"{' '.join(rng.choices(vocabulary, cum_weights=cumulative, k=rng.randint(4, 14))).capitalize()}"
        f"{rng.choice('.?!')}"
        for _ in range(sentences)
    )
    following: dict[str, Counter[str]] = defaultdict(Counter)
    endings: Counter[str] = Counter()
    for sentence in re.split(r"[.?!]\s*", text):
        words = [word.lower().strip(",") for word in sentence.split()]
        for first, second in zip(words, words[1:]):
            following[first][second] += 1
        endings.update(word[-2:] for word in words if not word.startswith("k"))
    entropy = {}
    for word, counts in following.items():
        total = sum(counts.values())
        entropy[word] = -sum(n / total * math.log2(n / total) for n in counts.values())
    ranked = sorted(entropy.items(), key=lambda item: (-round(item[1], 9), item[0]))
    return [f"{word}: {bits:.3f}" for word, bits in ranked[:3]], endings.most_common(2)


# Geography: travel times across a landscape.
def travel_times(seed: int = 8, side: int = 70, sources: int = 20) -> object:
    rng = random.Random(seed)
    height = {(x, y): rng.uniform(0, 5) for x in range(side) for y in range(side)}

    def neighbours(cell: Any) -> Any:
        x, y = cell
        return [(x + dx, y + dy) for dx, dy in ((1, 0), (-1, 0), (0, 1), (0, -1)) if (x + dx, y + dy) in height]

    def search(start: Any) -> Any:
        best, queue = {start: 0.0}, [(0.0, start)]
        while queue:
            cost, cell = heapq.heappop(queue)
            if cost > best[cell]:
                continue
            for other in neighbours(cell):
                candidate = cost + 1 + abs(height[other] - height[cell])
                if candidate < best.get(other, math.inf):
                    best[other] = candidate
                    heapq.heappush(queue, (candidate, other))
        return max(best.items(), key=lambda item: item[1]), sum(best.values()) / len(best)

    results = [search(start) for start in rng.sample(sorted(height), sources)]
    return [(cell, round(longest, 6), round(mean, 6)) for (cell, longest), mean in results[:3]]


# Economics: an auction with a book of orders.
Order = namedtuple("Order", "price time trader")


@dataclass
class Trader:
    name: str
    cash: float = 1000.0
    shares: int = 10

    def quote(self, prices: Any, rng: Any) -> Any:
        recent = prices[-5:]
        belief = sum(recent) / len(recent) * rng.lognormvariate(0, 0.02)
        return rng.choice(["buy", "sell"]), round(belief, 2)


def double_auction(seed: int = 9, rounds: int = 100_000) -> object:
    rng = random.Random(seed)
    traders = [Trader(f"trader-{i}") for i in range(100)]
    bids: list[Order] = []
    asks: list[Order] = []
    volume: Counter[str] = Counter()
    prices = [100.0]
    for time in range(rounds):
        trader = rng.choice(traders)
        side, price = trader.quote(prices, rng)
        if side == "buy":
            heapq.heappush(bids, Order(-price, time, trader))
        else:
            heapq.heappush(asks, Order(price, time, trader))
        while bids and asks and -bids[0].price >= asks[0].price:
            bid, ask = heapq.heappop(bids), heapq.heappop(asks)
            prices.append((ask.price - bid.price) / 2)
            for party, sign in ((bid.trader, 1), (ask.trader, -1)):
                party.cash -= sign * prices[-1]
                party.shares += sign
                volume[party.name] += 1
    returns = [math.log(b / a) for a, b in zip(prices, prices[1:])]
    return round(statistics.pstdev(returns), 8), max(traders, key=lambda t: t.cash).name, volume.most_common(1)


# Population genetics: drift, selection and recombination.
def wright_fisher(seed: int = 10, generations: int = 220, size: int = 120, loci: int = 24) -> object:
    rng = random.Random(seed)
    effects = [rng.gauss(0, 0.02) for _ in range(loci)]
    population = [tuple(tuple(rng.randrange(2) for _ in range(loci)) for _ in range(2)) for _ in range(size)]

    def gamete(parent: Any) -> Any:
        first, second = rng.sample(parent, 2)
        cut = rng.randrange(loci)
        strand = first[:cut] + second[cut:]
        if rng.random() < 0.05:
            at = rng.randrange(loci)
            strand = strand[:at] + (1 - strand[at],) + strand[at + 1 :]
        return strand

    diversity = []
    for _ in range(generations):
        fitness = [math.exp(sum(e * (a + b) for e, a, b in zip(effects, *individual))) for individual in population]
        parents = rng.choices(population, weights=fitness, k=2 * size)
        population = [(gamete(mother), gamete(father)) for mother, father in zip(parents[::2], parents[1::2])]
        strands = [strand for individual in population for strand in individual]
        frequencies = [sum(strand[locus] for strand in strands) / len(strands) for locus in range(loci)]
        diversity.append(statistics.fmean(2 * p * (1 - p) for p in frequencies))
    return round(diversity[-1], 8), len(set(strands))


# Climate: the records of weather stations.
def station_records(seed: int = 11, days: int = 6000) -> object:
    rng = random.Random(seed)
    stations = [f"ST{number:03d}" for number in range(12)]
    lines = [
        f"{station};{2000 + day // 360}-{day // 30 % 12 + 1:02d}-{day % 30 + 1:02d};"
        f"T={10 - 9 * math.cos(day / 57.3) + rng.gauss(0, 3):.1f};{rng.choice(['ok', 'ok', 'ok', 'suspect'])}"
        for day in range(days)
        for station in stations
    ]
    pattern: Any = re.compile(r"(\d{4})-(\d\d)-\d\d")
    monthly = defaultdict(list)
    windows: dict[str, deque[float]] = defaultdict(lambda: deque(maxlen=5))
    waves: Counter[int] = Counter()
    for line in lines:
        station, date, reading, flag = line.split(";")
        if flag.upper() != "OK":
            continue
        year, month = map(int, pattern.match(date).groups())
        value = float(reading.removeprefix("T="))
        monthly[station, month].append(value)
        windows[station].append(value)
        if all(it > 18 for it in windows[station]):
            waves[year] += 1
    quartiles = {key: statistics.quantiles(values) for key, values in monthly.items()}
    widest = max(quartiles, key=lambda key: quartiles[key][2] - quartiles[key][0])
    return widest, sorted(waves.items())[:3]


# Political science: an election with instant runoffs.
def runoff_elections(seed: int = 12, elections: int = 150, voters: int = 300, parties: int = 6) -> object:
    rng = random.Random(seed)
    outcomes: Counter[tuple[bool, bool]] = Counter()
    for _ in range(elections):
        positions = {f"party {i}": (rng.uniform(-1, 1), rng.uniform(-1, 1)) for i in range(parties)}
        ballots = []
        for _ in range(voters):
            x, y = rng.gauss(0, 0.5), rng.gauss(0, 0.5)
            ballots.append(
                sorted(positions, key=lambda name: math.hypot(x - positions[name][0], y - positions[name][1]))
            )
        remaining = list(positions)
        while len(remaining) > 1:
            tally = Counter(next(name for name in ballot if name in remaining) for ballot in ballots)
            remaining.remove(min(remaining, key=lambda name: (tally[name], name)))
        scores: Any = defaultdict(int)
        for ballot in ballots:
            for rank, name in enumerate(ballot):
                scores[name] += parties - rank
        beats_all = all(
            sum(b.index(remaining[0]) < b.index(other) for b in ballots) > voters / 2
            for other in positions
            if other != remaining[0]
        )
        outcomes[max(scores, key=scores.get) == remaining[0], beats_all] += 1
    return sorted(outcomes.items())


PROGRAMS: list[Callable[[], object]] = [
    emergency_ward,
    knapsack_evolution,
    sequence_survey,
    cluster_points,
    outbreak,
    enzyme_kinetics,
    word_statistics,
    travel_times,
    double_auction,
    wright_fisher,
    station_records,
    runoff_elections,
]
