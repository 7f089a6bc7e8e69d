#!/usr/bin/env bash
# Installs the cluster on this machine, under a domain that may already serve other sites:
#
#     sudo deploy/setup_vps.sh --domain example.org
#
# Finds or builds cluster-server, which does the rest (see `--help`). On a machine that is too small to
# build on, pass a prebuilt binary with `--binary FILE`.
set -euo pipefail

root=$(dirname "$(dirname "$(readlink -f "$0")")")
built=$root/target/release/cluster-server
app_dir=/opt/cluster-app
given=
needs_build=yes
wants_help=

words=("$@")
for i in "${!words[@]}"; do
    next=${words[i + 1]-}
    case ${words[i]} in
        --binary) given=$next ;;
        --binary=*) given=${words[i]#*=} ;;
        --app-dir) app_dir=$next ;;
        --app-dir=*) app_dir=${words[i]#*=} ;;
        -h | --help) needs_build= wants_help=yes ;;
        --uninstall | --rollback) needs_build= ;;
    esac
done

fail() {
    printf '%s\n' "$@" >&2
    exit 1
}

# Runs a line of bash in the clone, as its owner, who has the Rust toolchain.
in_clone() {
    local owner home line
    owner=$(stat -c %U "$root")
    home=$(getent passwd "$owner" | cut -d: -f6)
    # shellcheck disable=SC2016 # for the inner shell
    line='cd "$1" && PATH=$HOME/.cargo/bin:$PATH && '$1
    if [ "$(id -un)" = "$owner" ]; then
        bash -c "$line" build "$root"
    else
        runuser -u "$owner" -- env HOME="$home" bash -c "$line" build "$root"
    fi
}

build() {
    command -v cc >/dev/null || fail \
        "A C compiler is missing, and is needed to build cluster-server: sudo apt-get install build-essential" \
        "Or build elsewhere, and pass the result as --binary FILE."
    in_clone 'command -v cargo' >/dev/null || fail \
        "Rust is missing, and is needed to build cluster-server: install it as $(stat -c %U "$root"), see https://rustup.rs" \
        "Or build elsewhere, and pass the result as --binary FILE."
    echo "Building cluster-server first; this takes a few minutes." >&2
    in_clone 'exec cargo xtask build' >&2
}

if [ -n "$given" ]; then
    server=$(readlink -f "$given") && [ -f "$server" ] || fail "--binary $given is not a file."
    chmod +x "$server"
elif [ -x "$built" ] && { [ -z "$needs_build" ] || [ ! "$root/crates/installer/Cargo.toml" -nt "$built" ]; }; then
    # A binary from before the installer moved to crates/ would not recognise this clone, and would install itself.
    server=$built
elif [ -z "$needs_build" ] && [ -x "$app_dir/current/cluster-server" ]; then
    server=$app_dir/current/cluster-server
elif [ -n "$wants_help" ]; then
    echo "The flags are listed by cluster-server, which is not built yet. docs/OPERATIONS.md describes the installer;"
    echo "sudo deploy/setup_vps.sh --domain NAME builds it first, and asks before it changes anything."
    exit
else
    build
    server=$built
fi
exec "$server" deploy "$@"
