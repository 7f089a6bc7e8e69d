"""Programs that live in NumPy, SciPy, pandas and scikit-learn, as the calls of a pool do, for `native.py`.

Each is deterministic, and takes a few tenths of a second in native CPython. None is part of the profile's training run.
"""

from collections.abc import Callable
from typing import Any

import numpy as np
import pandas as pd
from scipy import integrate, interpolate, linalg, optimize, signal, stats
from sklearn.cluster import KMeans
from sklearn.ensemble import GradientBoostingRegressor
from sklearn.linear_model import Ridge
from sklearn.metrics import mean_squared_error
from sklearn.model_selection import KFold
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler


# Navigation: a Kalman filter that follows a drifting buoy.
def track_buoy(seed: int = 1, steps: int = 8000, dt: float = 0.1) -> object:
    rng = np.random.default_rng(seed)
    move = np.eye(4) + dt * np.eye(4, k=2)
    see, noise, error = np.eye(2, 4), 0.01 * np.eye(4), 0.5 * np.eye(2)
    truth, state, covariance, misses = np.array([0.0, 0.0, 1.0, 0.5]), np.zeros(4), np.eye(4), []
    for _ in range(steps):
        truth = move @ truth + rng.normal(0, 0.1, size=4)
        reading = see @ truth + rng.normal(0, 0.7, size=2)
        state, covariance = move @ state, move @ covariance @ move.T + noise
        gain = covariance @ see.T @ np.linalg.inv(see @ covariance @ see.T + error)
        state = state + gain @ (reading - see @ state)
        covariance = (np.eye(4) - gain @ see) @ covariance
        misses.append(np.linalg.norm(state[:2] - truth[:2]))
    return round(float(np.mean(misses)), 5)


# Psychology: an agent learns its way through a maze.
def maze_learning(seed: int = 2, episodes: int = 1000, side: int = 7) -> object:
    rng = np.random.default_rng(seed)
    values, visits = np.zeros((side, side, 4)), np.zeros((side, side), dtype=np.int64)
    moves, lengths = np.array([[0, 1], [1, 0], [0, -1], [-1, 0]]), []
    for _ in range(episodes):
        place = np.array([0, 0])
        for step in range(200):
            x, y = place
            action = rng.integers(4) if rng.random() < 0.2 else np.argmax(values[x, y])
            place = np.clip(place + moves[action], 0, side - 1)
            done = (place == side - 1).all()
            target = 1.0 if done else -0.01 + 0.95 * values[place[0], place[1]].max()
            values[x, y, action] += 0.3 * (target - values[x, y, action])
            visits[x, y] += 1
            if done:
                break
        lengths.append(step)
    return round(float(np.mean(lengths[-100:])), 3), int(visits.max())


# Ecology: a Bayesian model of counts, sampled by Metropolis's method.
def count_posterior(seed: int = 3, draws: int = 18_000, sites: int = 80) -> object:
    rng = np.random.default_rng(seed)
    cover = rng.uniform(-1, 1, sites)
    counts = np.floor(np.exp(1.0 + 0.8 * cover) + 2 * rng.random(sites))

    def log_posterior(theta: Any) -> Any:
        rate = np.exp(theta[0] + theta[1] * cover + theta[2] * cover**2)
        return np.sum(counts * np.log(rate) - rate) - 0.5 * np.sum((theta / 10) ** 2)

    chain, theta = np.empty((draws, 3)), np.zeros(3)
    current = log_posterior(theta)
    for i in range(draws):
        proposal = theta + 0.08 * rng.standard_normal(3)
        candidate = log_posterior(proposal)
        if np.log(rng.random()) < candidate - current:
            theta, current = proposal, candidate
        chain[i] = theta
    return np.round(np.percentile(chain[draws // 5 :], [5, 50, 95], axis=0), 4).tolist()


# Neuroscience: the firing rate of a model neuron.
def firing_rates(currents: int = 4) -> object:
    def neuron(_t: Any, y: Any, current: Any) -> Any:
        v, w = y
        opening = 0.5 * (1 + np.tanh((v + 1.2) / 18))
        resting = 0.5 * (1 + np.tanh((v - 2) / 30))
        dv = (current - 4.4 * opening * (v - 120) - 8 * w * (v + 84) - 2 * (v + 60)) / 20
        return [dv, 0.04 * np.cosh((v - 2) / 60) * (resting - w)]

    spikes = []
    for current in np.linspace(95, 150, currents):
        times = np.linspace(0, 1000, 1000)
        solution = integrate.solve_ivp(
            neuron, (0, 1000), [-60.0, 0.0], args=(current,), t_eval=times, rtol=1e-6, atol=1e-8
        )
        spikes.append(len(signal.find_peaks(solution.y[0], height=0)[0]))
    return spikes


# Pharmacology: fits of curves of dose and response.
def dose_response(seed: int = 5, plates: int = 28) -> object:
    rng = np.random.default_rng(seed)
    dose = np.logspace(-2, 2, 24)

    def hill(x: Any, top: Any, half: Any, slope: Any) -> Any:
        return top / (1 + (half / x) ** slope)

    halves = []
    for _ in range(plates):
        response = hill(dose, 100, 1.5, 1.2) + rng.normal(0, 4, dose.size)
        first, _ = optimize.curve_fit(hill, dose, response, p0=[90, 1, 1], bounds=(0.01, [200, 50, 5]))
        robust = optimize.minimize(
            lambda p: np.sum(np.log1p(((hill(dose, *p) - response) / 4) ** 2)), first, method="Nelder-Mead"
        )
        smooth = optimize.minimize(
            lambda p: np.mean((hill(dose, *p) - response) ** 2),
            first * 1.1,
            method="L-BFGS-B",
            bounds=[(0.01, 200)] * 3,
        )
        halves.append((first[1], robust.x[1], smooth.x[1]))
    return np.round(np.median(halves, axis=0), 2).tolist()


# Medicine: the power of a trial, by simulation.
def trial_power(seed: int = 6, trials: int = 130, size: int = 40) -> object:
    rng = np.random.default_rng(seed)
    found = np.zeros(4)
    for _ in range(trials):
        control, treated = rng.normal(0, 1, size), stats.skewnorm.rvs(1, loc=0, size=size, random_state=rng)
        table = [[np.sum(control > 0.3), np.sum(control <= 0.3)], [np.sum(treated > 0.3), np.sum(treated <= 0.3)]]
        values = [
            stats.ttest_ind(control, treated, equal_var=False).pvalue,
            stats.ranksums(control, treated).pvalue,
            stats.chi2_contingency(table).pvalue,
            2 * stats.norm.sf(abs(treated.mean() - control.mean()) / np.hypot(stats.sem(control), stats.sem(treated))),
        ]
        found += np.array(values) < 0.05
    return (found / trials).round(4).tolist()


# Economics: summaries of resampled panels of firms.
def firm_panels(seed: int = 7, panels: int = 27, firms: int = 60, years: int = 12) -> object:
    rng = np.random.default_rng(seed)
    sectors = pd.DataFrame({"firm": range(firms), "sector": rng.choice(["food", "metal", "trade", "care"], firms)})
    results = []
    for _ in range(panels):
        panel = pd.DataFrame(
            {"firm": np.repeat(np.arange(firms), years), "year": np.tile(np.arange(2000, 2000 + years), firms)}
        )
        panel["sales"] = rng.lognormal(3, 0.5, len(panel))
        panel = panel.merge(sectors, on="firm").sort_values(["firm", "year"])
        panel["growth"] = panel.groupby("firm")["sales"].pct_change()
        panel["large"] = panel["sales"] > panel.groupby("year")["sales"].transform("median")
        summary = panel.dropna().groupby(["sector", "large"]).agg(growth=("growth", "mean"), spread=("sales", "std"))
        wide = panel.pivot_table(index="year", columns="sector", values="sales").rolling(3).mean()
        leaders = sum(row["sales"] for _, row in panel[panel["year"] == 2005].head(15).iterrows())
        results.append((summary.loc[("food", True), "growth"], wide["metal"].iloc[-1], leaders))
    return pd.DataFrame(results).mean().round(5).tolist()


# Materials: models that predict a property, compared on folds.
def compare_models(seed: int = 8, repeats: int = 4, samples: int = 150) -> object:
    rng = np.random.default_rng(seed)
    errors = []
    for repeat in range(repeats):
        x = rng.normal(size=(samples, 6))
        y = x[:, 0] * x[:, 1] + np.sin(x[:, 2]) + x[:, 3] + rng.normal(0, 0.3, samples)
        KMeans(3, n_init=2, random_state=repeat).fit(x)
        for train, test in KFold(4, shuffle=True, random_state=repeat).split(x):
            models = [make_pipeline(StandardScaler(), Ridge(alpha)) for alpha in (0.1, 1, 10)]
            models.append(GradientBoostingRegressor(n_estimators=25, max_depth=2, random_state=0))
            errors.append(
                [mean_squared_error(y[test], model.fit(x[train], y[train]).predict(x[test])) for model in models]
            )
    return np.mean(errors, axis=0).round(1).tolist()


# Ecology: fires in a growing forest, on a grid of integers.
def forest_fires(seed: int = 9, steps: int = 4500, side: int = 48) -> object:
    rng = np.random.default_rng(seed)
    grid, burnt = np.zeros((side, side), dtype=np.int64), []
    for _ in range(steps):
        fire = (grid == 2).astype(np.int64)
        near = sum(np.roll(fire, shift, axis) for shift in (1, -1) for axis in (0, 1))
        chance = rng.random(grid.shape)
        catches = (grid == 1) & ((near > 0) | (chance < 0.0005))
        grid = np.where(grid == 2, 0, grid)
        grid[(grid == 0) & (chance > 0.97)] = 1
        grid[catches] = 2
        burnt.append(np.count_nonzero(catches))
    return int(np.sum(burnt)), np.bincount(grid.ravel()).tolist()


# Physiology: the spectra and beats of noisy recordings.
def heart_recordings(seed: int = 10, recordings: int = 190, rate: int = 100) -> object:
    rng = np.random.default_rng(seed)
    t, features = np.arange(0, 10, 1 / rate), []
    for _ in range(recordings):
        trace = np.sin(2 * np.pi * rng.uniform(0.9, 1.4) * t) ** 15 + rng.normal(0, 0.2, t.size)
        clean = signal.filtfilt(*signal.butter(3, [0.5, 8], btype="band", fs=rate), trace)
        frequencies, power = signal.welch(clean, fs=rate, nperseg=256)
        beats, _ = signal.find_peaks(clean, height=0.4, distance=40)
        pulse = interpolate.CubicSpline(t[beats][1:], 60 / np.diff(t[beats]))(t[200:800])
        lags = np.array([clean[k:] @ clean[: clean.size - k] for k in range(9)])
        weights = linalg.solve(linalg.toeplitz(lags[:3]), lags[1:4])
        features.append([frequencies[power.argmax()], pulse.std(), weights[0], np.polyfit(t, clean, 1)[0]])
    return np.mean(features, axis=0).round(4).tolist()


PROGRAMS: list[Callable[[], object]] = [
    track_buoy,
    maze_learning,
    count_posterior,
    firing_rates,
    dose_response,
    trial_power,
    firm_panels,
    compare_models,
    forest_fires,
    heart_recordings,
]
