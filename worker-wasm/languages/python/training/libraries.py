"""The training run of `cargo xtask profile`, which shows the frequent branches and calls of the scientific libraries.

Whatever it leaves out counts as rare. So it makes many kinds of calls, mostly on the small data whose time is all
overhead. It shares no program with the benchmarks.
"""

import warnings
from collections.abc import Callable
from typing import Any

import numpy as np
import pandas as pd
from scipy import fft, integrate, interpolate, linalg, ndimage, optimize, signal, sparse, spatial, special, stats
from sklearn import (
    cluster,
    decomposition,
    ensemble,
    linear_model,
    metrics,
    model_selection,
    naive_bayes,
    neighbors,
    pipeline,
    preprocessing,
    svm,
    tree,
)

Array = Any

NEW = np.random.default_rng(5)
OLD = np.random.RandomState(5)
POINTS = NEW.normal(size=(120, 4))
TARGETS = POINTS @ [1.0, -2.0, 0.5, 0.0] + NEW.normal(size=120)
CLASSES = (TARGETS > -1).astype(int) + (TARGETS > 1)


def compute(vector: Array, matrix: Array) -> object:
    other, row, total = vector[::-1].copy(), matrix[0], vector * 2
    total += other
    total -= 1
    total *= 2
    small, large = vector < 3, other >= vector
    return (
        (vector + other, vector - 1, 3 * vector * other, vector / other, 1.5 / vector, -vector, abs(vector - other)),
        (vector**2, vector**1.5, vector % 2, vector // 2, matrix * row, matrix - row[:, None], matrix.T + matrix),
        (small & large, small | (vector == 4), ~large, matrix != 1, small.any(), np.all(large), small.sum()),
        (np.sqrt(vector), np.exp(-vector), np.log(matrix), np.sin(vector), np.cos(other), np.arctan2(vector, other)),
        (np.minimum(vector, 2), np.maximum(vector, other), np.isnan(vector), np.isfinite(matrix), np.sign(vector)),
        (matrix @ row, matrix.dot(matrix), np.dot(vector, other), np.outer(row, row), np.linalg.norm(vector)),
    )


def summarise(vector: Array, matrix: Array) -> object:
    return (
        (vector.sum(), np.sum(matrix, axis=0), matrix.sum(axis=1, keepdims=True), np.cumsum(vector), vector[:2].prod()),
        (np.mean(vector), matrix.mean(axis=0), vector.std(), np.var(matrix, axis=1), np.mean(vector > 2)),
        (vector.min(), np.max(matrix, axis=0), np.argmax(vector), matrix.argmin(axis=1), np.count_nonzero(vector > 2)),
    )


def index(vector: Array, matrix: Array) -> object:
    places, copy, grid = np.array([2, 0, 1]), vector.copy(), matrix.copy()
    for place in range(3):
        copy[place] = vector[place - 1]
        grid[place, 1] += matrix[1][place]
        grid[places[place], places[0]] = 2
    copy[1:] = vector[:-1]
    copy[places] = 1
    copy[vector > 3] = 0
    grid[0] = matrix[1]
    grid[:, 2] = 4
    grid[grid > 3] -= 1
    return (
        (vector[places], matrix[places], matrix[places, places], vector[vector > 2], matrix[1:, :-1], vector[::2]),
        (matrix[:, 0], matrix[-1], matrix.shape, vector.size, vector.ndim, vector.dtype, len(matrix), list(vector[:3])),
    )


def use_scalars(vector: Array, matrix: Array) -> object:
    first, second, third = vector[:3]
    return (
        (first + second * third, first - 0.5, 2 * second, third / 4, first**2, -third, abs(first), second % 2),
        (first < second, third >= 2, first == 1, max(first, second), float(first), int(second), bool(third)),
        (np.exp(-first), np.sqrt(second), np.log(2.5), np.tanh(third), round(matrix[0, 0]), first.item()),
    )


def build(vector: Array, matrix: Array) -> object:
    return (
        (np.array([0.5, vector[0]]), np.array([[1, 2], [3, 4]]), np.asarray(vector), np.asarray(2.0), np.array(vector)),
        (np.zeros(4), np.ones((2, 3)), np.empty_like(vector), np.zeros_like(matrix), np.full(3, 0.5), np.arange(6)),
        (vector.astype(float), (matrix > 2).astype(int), matrix.reshape(-1, 1), matrix.flatten(), vector.tolist()),
        (np.concatenate((vector, vector)), np.where(vector > 2, vector, 1), np.nonzero(matrix > 3), np.diff(vector)),
    )


def rearrange(vector: Array, matrix: Array) -> object:
    square, row = matrix[:3, :3] + 20 * np.eye(3), vector[:3]
    return (
        (np.sort(vector), vector.argsort(), np.unique(vector, return_counts=True), np.searchsorted(row, 2)),
        (np.median(vector), np.percentile(vector, 25), np.histogram(vector, 4), np.bincount(vector.astype(int))),
        (np.roll(matrix, 1, axis=1), np.clip(vector, 2, 3), np.pad(vector, 1), np.tile(row, 3), np.repeat(row, 2)),
        (np.stack((row, row)), np.hstack((row, row)), np.append(vector, 0), np.linspace(0, 1, 5), vector.round(1)),
        (np.linalg.solve(square, row), np.linalg.inv(square), np.linalg.eigh(square), np.einsum("ij,j", square, row)),
        (np.isclose(vector, 2), np.isin(vector, row), np.interp(row, [0, 9], [1, 2]), np.cov(matrix), np.diag(square)),
        (np.fft.rfft(vector), np.convolve(vector, row), np.nansum(vector), np.cross(row, row), np.meshgrid(row, row)),
        (NEW.choice(vector, 2), NEW.choice(2, p=[0.3, 0.7]), NEW.permutation(vector), OLD.choice(vector)),
    )


def draw(vector: Array, matrix: Array) -> object:
    return (
        (NEW.random(), NEW.random(matrix.shape), NEW.normal(1, 2), NEW.normal(size=len(vector)), NEW.uniform(0, 2, 3)),
        (NEW.integers(9), NEW.integers(1, 7, 4), NEW.exponential(), NEW.poisson(3.0), NEW.binomial(20, 0.4, 2)),
        (OLD.rand(), OLD.randn(len(vector)), OLD.randint(0, 4), OLD.normal(0, 1), OLD.uniform(-1, 1, 2)),
    )


def use_arrays() -> None:
    for kind, size, side, runs in [
        ("float64", 4, 3, 40),
        ("float64", 50, 7, 30),
        ("float64", 1200, 35, 4),
        ("int64", 6, 4, 20),
        ("int64", 1200, 35, 4),
        ("int32", 30, 5, 5),
        ("float32", 30, 5, 3),
    ]:
        vector, matrix = (NEW.uniform(1, 6, shape).astype(kind) for shape in (size, (side, side)))
        for number in range(runs):
            for use in compute, summarise, index, use_scalars, build, draw:
                use(vector, matrix)
            if number % 5 == 0:
                rearrange(vector, matrix)


def oscillator(time: float, state: Array) -> Array:
    return np.array([state[1], (1 - state[0] ** 2) * state[1] - state[0] + np.cos(time)])


def misfit(weights: Array) -> Array:
    return np.tanh(POINTS[:, :3] @ weights) - TARGETS / 9


def solve() -> object:
    start, times = np.zeros(3), np.linspace(0, 6, 40)
    methods = "Nelder-Mead", "Powell", "BFGS", "L-BFGS-B", "SLSQP"
    return (
        [integrate.solve_ivp(oscillator, (0, 12), [1, 0], method=it, t_eval=times) for it in ("RK45", "LSODA", "BDF")],
        integrate.odeint(oscillator, [1, 0], times, tfirst=True),
        [integrate.quad(lambda x: np.sin(x) / (1 + x), 0, end) for end in range(1, 9)],
        [optimize.minimize(lambda it: np.sum(misfit(it) ** 2), start, method=method) for method in methods],
        [optimize.least_squares(misfit, start, method=it) for it in ("trf", "lm")],
        (optimize.brentq(np.cos, 1, 2), optimize.fsolve(lambda it: oscillator(0, it), [1, 1])),
    )


def test_hypotheses() -> object:
    one, other = POINTS[:50, 0], POINTS[:50, 1]
    return (
        (stats.norm.pdf(one), stats.norm(1, 2).cdf(0.3), stats.t.ppf(0.95, 7), stats.binom.pmf(3, 9, 0.4)),
        (stats.gamma.rvs(2, size=9, random_state=NEW), stats.beta.logpdf(0.4, 2, 3), stats.zscore(one)),
        (stats.ttest_1samp(one, 0), stats.mannwhitneyu(one, other), stats.f_oneway(one, other), stats.kurtosis(one)),
        (stats.pearsonr(one, other), stats.spearmanr(one, other), stats.linregress(one, other), stats.shapiro(one)),
        (special.expit(one), special.gammaln(one), special.erf(one), special.logsumexp(one), special.jv(1, one)),
    )


def process_signals() -> object:
    gram, knots = POINTS.T @ POINTS, np.arange(len(TARGETS))
    return (
        (linalg.cho_solve(linalg.cho_factor(gram), gram[0]), linalg.lstsq(POINTS, TARGETS), linalg.expm(gram / 99)),
        (signal.lfilter([0.2], [1, -0.8], TARGETS), signal.periodogram(TARGETS), signal.savgol_filter(TARGETS, 7, 2)),
        (fft.ifft(fft.fft(TARGETS)), ndimage.gaussian_filter(POINTS, 1), ndimage.label(POINTS > 0)),
        (interpolate.interp1d(knots, TARGETS)(2.5), interpolate.PchipInterpolator(knots, TARGETS)(knots / 2)),
        (spatial.distance.pdist(POINTS), spatial.KDTree(POINTS).query(POINTS, 2), sparse.csr_array(POINTS).T @ TARGETS),
    )


def use_tables() -> object:
    table = pd.DataFrame({"site": NEW.choice(["north", "south", "east"], 120), "kind": CLASSES, "mass": TARGETS})
    table["size"] = POINTS[:, 0]
    table["ratio"] = table["mass"] / (1 + table["size"].abs())
    groups = table.groupby("site")
    days = table["mass"].set_axis(pd.date_range("2001-01-01", periods=120))
    return (
        (groups["mass"].mean(), groups.size(), table.groupby(["site", "kind"])["size"].agg(["min", "sum", "var"])),
        (groups["ratio"].cumsum(), groups["mass"].apply(np.ptp), table.merge(groups["size"].max(), on="site")),
        (table[table["mass"] > 0], table.sort_values("size"), table.loc[5, "mass"], table.iloc[3], table.head(9)),
        (table["site"].value_counts(), table["site"].str.len(), table["kind"].map(str), table["mass"].shift().isna()),
        (pd.concat([table, table]), pd.crosstab(table["site"], table["kind"]), table.describe(), table.fillna(0)),
        (list(table.itertuples()), table.head(9).apply(lambda row: row["mass"], axis=1), table.to_dict("records")),
        (days.resample("W").sum(), days.rolling(5).std(), days.quantile(0.9), pd.cut(days, 4), days.to_numpy()),
    )


def fit_models() -> object:
    regressors = (
        linear_model.LinearRegression(),
        linear_model.ElasticNet(0.1),
        neighbors.KNeighborsRegressor(),
        svm.SVR(),
        tree.DecisionTreeRegressor(random_state=1),
        ensemble.ExtraTreesRegressor(4, random_state=1),
    )
    classifiers = (
        pipeline.make_pipeline(preprocessing.MaxAbsScaler(), linear_model.LogisticRegression()),
        naive_bayes.GaussianNB(),
        svm.SVC(),
        ensemble.RandomForestClassifier(6, random_state=1),
    )
    return (
        [metrics.r2_score(TARGETS, it.fit(POINTS, TARGETS).predict(POINTS)) for it in regressors],
        [model_selection.cross_val_score(it, POINTS, CLASSES, cv=2) for it in classifiers],
        (decomposition.PCA(2).fit_transform(POINTS), cluster.DBSCAN().fit(POINTS)),
        (metrics.confusion_matrix(CLASSES, CLASSES), cluster.MiniBatchKMeans(3, random_state=1).fit(POINTS)),
        model_selection.train_test_split(POINTS, random_state=1),
    )


# Each part with its number of runs.
PARTS: list[tuple[Callable[[], object], int]] = [
    (use_arrays, 20),
    (solve, 5),
    (test_hypotheses, 50),
    (process_signals, 50),
    (use_tables, 25),
    (fit_models, 6),
]


def run(scale: int) -> None:
    """Runs each part once if `scale` is zero."""
    warnings.simplefilter("ignore")
    for part, runs in PARTS:
        for _ in range(max(1, scale * runs)):
            part()
