"""Types and helpers that all layers on the caller's machine use."""

import os
import time

#: The variables when the package was imported. A program may remove one with a secret when it reads it.
FIRST_ENVIRONMENT = dict(os.environ)
IMPORTED_AT = time.monotonic()
