"""Downloads wheels for devices into the working directory; run by `pip.rs`.

pip evaluates markers for the machine it runs on and does not know the server's packages, so dependencies are followed
here. There is no backtracking: a conflict is an error.
"""

from __future__ import annotations

import email
import json
import subprocess
import sys
import zipfile
from email.message import Message
from pathlib import Path

from _pip import DOWNLOAD, index_failure, is_listed
from pip._vendor.packaging.requirements import Requirement
from pip._vendor.packaging.utils import canonicalize_name

REQUEST = json.loads(sys.argv[1])


def explain(name: str, wanted: str, errors: str, log: Path) -> str:
    if 'No matching distribution' not in errors:
        return f'pip cannot get {wanted}: {" ".join(errors.splitlines()[-3:])}'
    if is_listed(log, name):
        return f'pip found no wheel of {wanted} that runs in browsers'
    if failure := index_failure(log, name):
        return f'pip cannot read the package index at {failure}'
    return f'the package index does not have {wanted}'


def download(name: str, versions: str) -> Message:
    """Downloads one wheel, and returns its metadata."""
    log = Path(f'{name}.log')
    command = [sys.executable, *DOWNLOAD, f'--log={log}', f'--dest={name}', name + versions]
    done = subprocess.run(command, capture_output=True, check=False)
    if done.returncode != 0:
        sys.exit(explain(name, name + versions, done.stderr.decode(errors='replace'), log))
    with zipfile.ZipFile(next(Path(name).glob('*.whl'))) as wheel:
        path = next(it for it in wheel.namelist() if it.endswith('.dist-info/METADATA') and it.count('/') == 1)
        return email.message_from_string(wheel.read(path).decode(errors='replace'))


def resolve() -> list[str]:
    """Returns the requirements that are left to the server."""
    pending = [(Requirement(text), '') for text in REQUEST['requirements']]
    downloaded: dict[str, Message] = {}
    followed = set()
    left = set()
    for requirement, asked_extra in pending:
        if requirement.marker and not requirement.marker.evaluate({**REQUEST['markers'], 'extra': asked_extra}):
            continue
        if requirement.url:
            sys.exit(f'{requirement} names a URL, which is not supported')
        name = canonicalize_name(requirement.name)
        if name in REQUEST['available']:
            requirement.marker = None
            left.add(str(requirement))
            continue
        if name not in downloaded:
            downloaded[name] = download(name, str(requirement.specifier))
        version = downloaded[name]['Version']
        if not requirement.specifier.contains(version, prereleases=True):
            sys.exit(f'{requirement} conflicts with {name} {version}; list {name} first, with a version that fits')
        for extra in sorted({'', *requirement.extras}):
            if (name, extra) not in followed:
                followed.add((name, extra))
                pending += [(Requirement(text), extra) for text in downloaded[name].get_all('Requires-Dist', [])]
    return sorted(left)


if __name__ == '__main__':
    requirements = resolve()
    json.dump({'requirements': requirements, 'wheels': sorted(map(str, Path.cwd().glob('*/*.whl')))}, sys.stdout)
