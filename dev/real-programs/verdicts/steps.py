"""Takes the steps of `verdicts.test.mjs`, as a function or as a script. Each is `VERB:PATH`."""

import os
import sys
from pathlib import Path


def run(steps: str) -> int:
    found = 0
    for step in steps.split(","):
        verb, _, name = step.partition(":")
        path = Path(name).expanduser()
        if verb == "read":
            found += path.is_file()
        elif verb == "list":
            found += len(list(path.glob("*")))
        elif verb == "variable":
            found += os.environ.get("VERDICT_SCALE") is not None
        elif verb == "probe":
            found += sum(Path(name.replace("#", str(it))).exists() for it in range(1200))
        elif verb == "write":
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text("result")
            path.read_text()
        elif verb in ("update", "replace"):
            found += verb == "update" and path.is_file()
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text("state")
            path.unlink()
        elif verb == "exit":
            sys.exit(3)
    return found


if __name__ == "__main__" and sys.argv[1:]:
    Path(sys.argv[2]).write_text(str(run(sys.argv[1])))
