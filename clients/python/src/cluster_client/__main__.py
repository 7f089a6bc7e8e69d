"""The entry point of `python -m cluster_client`."""

import sys

from ._scripts._hash_seed import restart_with_fixed_seed

if __name__ == "__main__":
    restart_with_fixed_seed()

    from ._scripts._command import main

    sys.exit(main())
