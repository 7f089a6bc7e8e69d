"""Tells *session variables* from the others: they differ from one terminal, batch job or container to the next.

Nearly all code that gets them with the whole environment ignores them, so they count only where calls name them.
"""

from __future__ import annotations

import fnmatch
import functools
import re
from collections.abc import Collection, Iterable
from itertools import accumulate


def _any_of(patterns: str) -> re.Pattern[str]:
    return re.compile("|".join(map(fnmatch.translate, patterns.split())))


#: Those of shells, terminals, editors and logins. Libraries read them by name only to format their output.
_TERMINAL = _any_of("""
    _ OLDPWD PWD SHLVL PS1 LS_COLORS LESSOPEN LESSCLOSE MAIL MOTD_SHOWN GPG_TTY COLUMNS LINES COLORFGBG COLORTERM
    TERM TERMCAP TERM_PROGRAM* TERM_SESSION_ID WINDOWID STY WINDOW TMUX TMUX_PANE ZELLIJ* ALACRITTY_* GHOSTTY_*
    GNOME_TERMINAL_* ITERM_* KITTY_* KONSOLE_* LC_TERMINAL* SHELL_SESSION_ID VTE_VERSION WEZTERM_* WSL_INTEROP
    WT_PROFILE_ID WT_SESSION JPY_PARENT_PID VSCODE_* DBUS_SESSION_BUS_ADDRESS DISPLAY WAYLAND_DISPLAY WINDOWPATH
    XAUTHORITY KRB5CCNAME SECURITYSESSIONID SESSIONNAME SESSION_MANAGER SSH_AGENT_PID SSH_AUTH_SOCK SSH_CLIENT
    SSH_CONNECTION SSH_TTY XDG_RUNTIME_DIR XDG_SEAT XDG_SESSION_* XDG_VTNR XPC_*
    STARSHIP_* ATUIN_* MCFLY_* P9K_* _P9K_* POSH_* TILIX_* TERMINATOR_UUID TERMINATOR_DBUS_* TTY *_TTY *_SHELL_PID
""")
#: Those that tell where a job runs, and its sockets and credentials. `*_ID` and `*_SESSION` may select a study's data.
_PLACEMENT = _any_of("""
    HOST HOSTNAME COMPUTERNAME TMPDIR TEMP TMP NCPUS OMP_NUM_THREADS *_VISIBLE_DEVICES GPU_DEVICE_ORDINAL
    ZE_AFFINITY_MASK INVOCATION_ID JOURNAL_STREAM MANAGERPID SYSTEMD_EXEC_PID
    SLURM_* SLURMD_* SRUN_* PBS_* LSB_* LSF_* LS_JOBPID LS_SUBCWD SGE_* JOB_ID JOB_NAME JOB_SCRIPT NHOSTS
    NSLOTS PE_HOSTFILE QUEUE REQNAME _CONDOR_* FLUX_* OAR_* AWS_BATCH_* PMI_* PMIX_* OMPI_MCA_* HYDRA_BOOTSTRAP*
    KUBERNETES_* POD_NAME POD_IP POD_UID NODE_NAME *_SERVICE_HOST *_SERVICE_PORT* *_PORT_*_TCP* *_PORT_*_UDP*
    ECS_* AWS_CONTAINER_* APPTAINER_* SINGULARITY_* CLOUD_RUN_EXECUTION CLOUD_RUN_TASK_ATTEMPT
    GITHUB_* RUNNER_* CI_JOB_* CI_PIPELINE_* CI_RUNNER_* BUILD_ID BUILD_NUMBER BUILD_TAG BUILD_URL
    CI_CONCURRENT_* JUPYTERHUB_* JPY_* CLUSTER_HOST CLIENT_API_KEY CLUSTER_RESUME_DIR CLUSTER_COMPILER
    *_SOCK *_SOCKET *_SESSION_KEY *_SESSION_TOKEN *_API_TOKEN *_ACCESS_TOKEN *_AUTH_TOKEN
""")
#: These tell a member of a job array which part of the work is its own, and so are no session variables.
_PART_OF_WORK = _any_of("*_TASK_ID *_ARRAY_INDEX PBS_ARRAYID LSB_JOBINDEX SLURM_PROCID *_RANK")
#: Those from which `tempfile` takes its directory.
TEMPORARY = frozenset(("TMPDIR", "TEMP", "TMP"))
#: A longer string is data, of which only the beginning is searched for names.
_MAX_TEXT = 10_000


def is_of_terminal(name: str) -> bool:
    return bool(_TERMINAL.match(name))


def is_of_session(name: str) -> bool:
    return is_of_terminal(name) or bool(_PLACEMENT.match(name) and not _PART_OF_WORK.match(name))


def session_words_in(texts: Iterable[str]) -> set[str]:
    """Returns the words that are the name of a session variable, or the beginning of some."""
    words = set[str]()
    for text in texts:
        text = text[:_MAX_TEXT]
        # Libraries for settings take a variable's name from a key or an attribute in lower case.
        words.update([text.upper()] if text.isidentifier() else re.findall(r"\b[A-Z][A-Z0-9_]+\b", text))
    return {word for word in (it.rstrip("_") for it in words) if word and _may_name_session(word)}


@functools.lru_cache(maxsize=4096)
def _may_name_session(word: str) -> bool:
    return is_of_session(word) or is_of_session(f"{word}_")


def is_spelled(name: str, words: Collection[str]) -> bool:
    beginnings = accumulate(name.upper().split("_"), lambda start, part: f"{start}_{part}")
    return any(it in words for it in beginnings)
