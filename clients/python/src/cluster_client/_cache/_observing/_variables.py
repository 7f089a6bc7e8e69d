"""The version of the environment as a whole, for calls that have listed it."""

from __future__ import annotations

from collections.abc import Mapping

# fmt: off
#: The variables that differ from one terminal or login to the next. They count only if code reads them by name.
SESSION_VARIABLES = frozenset(
    (
        # Shells
        "_", "OLDPWD", "PWD", "SHLVL", "GPG_TTY",
        # Terminals
        "COLORFGBG", "COLORTERM", "TERM", "TERMCAP", "TERM_PROGRAM", "TERM_PROGRAM_VERSION", "TERM_SESSION_ID",
        "WINDOWID", "ALACRITTY_LOG", "ALACRITTY_SOCKET", "ALACRITTY_WINDOW_ID", "GNOME_TERMINAL_SCREEN",
        "GNOME_TERMINAL_SERVICE", "ITERM_SESSION_ID", "KITTY_PID", "KITTY_WINDOW_ID", "KONSOLE_DBUS_SERVICE",
        "KONSOLE_DBUS_SESSION", "KONSOLE_DBUS_WINDOW", "SHELL_SESSION_ID", "VTE_VERSION", "WEZTERM_PANE",
        "WEZTERM_UNIX_SOCKET", "WSL_INTEROP", "WT_PROFILE_ID", "WT_SESSION", "STY", "TMUX", "TMUX_PANE",
        # Editors and notebooks
        "JPY_PARENT_PID", "VSCODE_GIT_ASKPASS_EXTRA_ARGS", "VSCODE_GIT_ASKPASS_MAIN", "VSCODE_GIT_ASKPASS_NODE",
        "VSCODE_GIT_IPC_HANDLE", "VSCODE_IPC_HOOK", "VSCODE_IPC_HOOK_CLI", "VSCODE_PID",
        # Logins
        "DBUS_SESSION_BUS_ADDRESS", "DISPLAY", "INVOCATION_ID", "JOURNAL_STREAM", "KRB5CCNAME", "MANAGERPID",
        "SECURITYSESSIONID", "SESSIONNAME", "SESSION_MANAGER", "SSH_AGENT_PID", "SSH_AUTH_SOCK", "SSH_CLIENT",
        "SSH_CONNECTION", "SSH_TTY", "SYSTEMD_EXEC_PID", "WAYLAND_DISPLAY", "WINDOWPATH", "XAUTHORITY", "XDG_SEAT",
        "XDG_SESSION_CLASS", "XDG_SESSION_ID", "XDG_SESSION_TYPE", "XDG_VTNR",
    )
)
# fmt: on

#: Each variable's name with the hash of its value.
Listing = frozenset[tuple[str, bytes]]


def listing_of(environment: Mapping[str, bytes]) -> Listing:
    return frozenset(it for it in environment.items() if it[0] not in SESSION_VARIABLES)


def first_difference(listing: Listing, environment: Mapping[str, bytes]) -> str | None:
    """Names a variable that was added, changed or removed since a listing."""
    return min((name for name, _ in listing ^ listing_of(environment)), default=None)
