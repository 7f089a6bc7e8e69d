"""A directory on `sys.path` into which tests install packages as pip would."""

import base64
import hashlib
import importlib
import importlib.metadata
import sys

from cluster_client._packing._pickling import _modules

COMPILED = "_core.cpython-311-x86_64-linux-gnu.so"


class Site:
    def __init__(self, directory):
        self.directory = directory

    def write(self, files):
        for name, text in files.items():
            (self.directory / name).parent.mkdir(parents=True, exist_ok=True)
            (self.directory / name).write_bytes(text.encode())
        importlib.invalidate_caches()

    def install(self, name, files, *requirements, version="1", url=None):
        """`url` is the content of direct_url.json."""
        info = f"{name}-{version}.dist-info"
        headers = ["Metadata-Version: 2.1", f"Name: {name}", f"Version: {version}"]
        headers += [f"Requires-Dist: {it}" for it in requirements]
        files = {**files, f"{info}/METADATA": "\n".join(headers) + "\n", f"{info}/INSTALLER": "pip\n"}
        if url:
            files[f"{info}/direct_url.json"] = url
        rows = [f"{path},sha256={_digest(text)},{len(text)}\n" for path, text in files.items()]
        self.write({**files, f"{info}/RECORD": "".join(rows) + f"{info}/RECORD,,\n"})

    def forget(self):
        """Unloads the installed modules, so that the next test can use their names."""
        for name in [it for it in sys.modules if it.startswith("acme")]:
            del sys.modules[name]
        _modules._is_own_when_imported.cache_clear()


def _digest(text):
    return base64.urlsafe_b64encode(hashlib.sha256(text.encode()).digest()).rstrip(b"=").decode()


def offered(**names):
    """A test server's entries for this machine's packages, given by their modules, so that none is uploaded."""
    return [
        {"name": it, "version": importlib.metadata.version(it), "imports": [module]} for module, it in names.items()
    ]
