"""The environment variables that describe a machine, a login or a terminal, instead of configuring a computation.

Libraries read them to find their caches, count the cores or format their output. Devices have their own values, as any
other machine has, so a library's read of one is no reason to doubt a result.
"""

from __future__ import annotations

import fnmatch
import functools
import re

_PATTERNS = """
    _ PWD OLDPWD SHELL SHLVL PS1 TERM* COLORTERM COLORFGBG COLUMNS LINES NO_COLOR FORCE_COLOR CLICOLOR* TTY_* *PAGER
    EDITOR VISUAL BROWSER DISPLAY WAYLAND_DISPLAY SSH_* TMUX* WT_* ANSICON CONEMU* VSCODE_* PYCHARM_* PYDEVD_* JPY_*
    JUPYTER* IPYTHON* COLAB_* DATABRICKS_RUNTIME_VERSION MPLBACKEND MPLCONFIGDIR QT_* CI GITHUB_ACTIONS PYTEST_*
    HOME HOMEDRIVE HOMEPATH USERPROFILE USER USERNAME LOGNAME LNAME HOSTNAME COMPUTERNAME XDG_* *APPDATA PROGRAMDATA
    PROGRAMFILES* SYSTEMROOT SYSTEMDRIVE WINDIR COMSPEC PATH PATHEXT LD_* DYLD_* TMPDIR TEMP TMP TZ LANG LANGUAGE LC_*
    PYTHON* _PYTHON* __PYVENV_* VIRTUAL_ENV CONDA_* SETUPTOOLS_* *_PROXY SSL_CERT_* *_CA_BUNDLE *_CACHE_DIR
    *_NUM_THREADS *_MAX_THREADS *_MAXIMUM_THREADS OMP_* KMP_* MKL_* OPENBLAS_* GOTOBLAS_* LOKY_* JOBLIB_* ENABLE_IPC
    NUMBER_OF_PROCESSORS PROCESSOR_* *_VISIBLE_DEVICES COVERAGE_*
"""


@functools.cache
def _pattern() -> re.Pattern[str]:
    return re.compile("|".join(map(fnmatch.translate, _PATTERNS.split())), re.IGNORECASE)


def is_of_machine(name: str) -> bool:
    return bool(_pattern().match(name))
