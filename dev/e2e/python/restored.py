"""A job whose results must be the same in a cold and a restored interpreter. It calls into many shared libraries."""

import ctypes
import gc
import hashlib
import importlib
import pickle
import sys
import warnings
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import scipy.integrate
import scipy.linalg
import scipy.optimize
import scipy.spatial
import scipy.stats
import threadpoolctl
from sklearn import ensemble, linear_model, svm


def bits(values: Any) -> str:
    return hashlib.sha256(np.ascontiguousarray(values).tobytes()).hexdigest()[:16]


def overflow() -> None:
    with sys.modules['_cluster.overflow'].Guard():
        scipy.linalg.lu(np.eye(2), p_indices=True)[0] + (2**31 - 1)


def error_of(function: Any, *arguments: Any) -> str:
    with warnings.catch_warnings(action='error'):
        try:
            function(*arguments)
        except Exception as error:
            return type(error).__name__
    return 'none'


def run() -> dict[str, Any]:
    random = np.random.default_rng(5)
    points, square = random.normal(size=(200, 5)), random.normal(size=(150, 150))
    labels = (points[:, 0] * points[:, 1] > 0).astype(int)
    models = (
        ensemble.RandomForestClassifier(5, random_state=1),
        ensemble.HistGradientBoostingClassifier(max_iter=3),
        linear_model.LogisticRegression(),
        svm.SVC(),
    )
    times = pd.date_range('2024-03-01', periods=200, freq='7h', tz='Europe/Berlin')
    table = pd.DataFrame({'label': labels, 'value': points[:, 2]}, index=times)
    cube = scipy.LowLevelCallable(ctypes.CFUNCTYPE(ctypes.c_double, ctypes.c_double)(lambda it: it**3))
    gc.collect()
    # These have shared libraries that the snapshot lacks, and that link to those in it.
    cluster, signal = map(importlib.import_module, ('sklearn.cluster', 'scipy.signal'))
    return {
        'models': [bits(pickle.loads(pickle.dumps(it.fit(points, labels))).predict(points)) for it in models],
        'tables': [bits(table.groupby('label').value.std()), bits(table.value.resample('D').mean())],
        'algebra': [bits(square @ square), bits(np.linalg.inv(square)), bits(scipy.linalg.qr(square)[1])],
        'statistics': bits(scipy.stats.gamma(3).ppf([0.2, 0.9])),
        'minimum': bits(scipy.optimize.minimize(scipy.optimize.rosen, [2, 0], method='L-BFGS-B').x),
        'callback': round(scipy.integrate.quad(cube, 0, 2)[0], 9),
        'later': [
            bits(cluster.KMeans(4, random_state=1).fit(points).cluster_centers_),
            bits(signal.sosfilt(signal.butter(2, 0.3, output='sos'), points[:, 0])),
        ],
        'errors': [
            error_of(np.linalg.inv, np.zeros((2, 2))),
            error_of(overflow),
            error_of(scipy.spatial.ConvexHull, np.zeros((5, 2))),
            error_of(scipy.spatial.distance.cdist, points, points[:, 0]),
        ],
        'pools': [it['internal_api'] for it in threadpoolctl.threadpool_info()],
        'path': sys.path,
        'home': sorted(map(str, Path.home().rglob('*'))),
        'modules': hashlib.sha256(' '.join(sys.modules).encode()).hexdigest(),
    }
