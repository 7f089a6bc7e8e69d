"""The objects with which a client talks to one server: its account, HTTP client, package finder and uploads."""

from __future__ import annotations

from ..._errors import ClusterError
from ..._packing._packages._finder import Finder
from ..._transport._api import ApiClient
from ..._transport._groups import Guard
from ..._transport._http import Http
from ..._transport._script import script_of
from ..._transport._secrets import Secrets
from ..._transport._settings import DEFAULT_URL, Account, account, connection_check
from ..._transport._storage import Uploads


class Connection:
    """A client's account, HTTP client and uploads for one server. Creating a connection sends no request."""

    def __init__(
        self, url: str | None, key: str | None, session: object, *, is_exact: bool, is_optional: bool = False
    ) -> None:
        """`is_exact` is true for a `ClusterExecutor`, whose values keep their Python types, and false for a `Cluster`.

        `is_optional` is true if the client can also run calls locally, so that a missing server is not an error.
        """
        #: The error from looking up the server and key, if that failed for a client that can run without a server.
        self.problem: ClusterError | None = None
        try:
            self.account = account(url, key)
        except ClusterError as error:
            if not is_optional:
                raise
            self.account, self.problem = Account(DEFAULT_URL, ""), error
        self.api = ApiClient(Http(self.account.url, self.account.key, connection_check(self.account, key)))
        self.api.reports_outages = not is_optional
        self.guard = Guard(self.api, may_unpickle=is_exact)
        self.finder = Finder(self.api, sends_installed=is_exact)
        self.finder.is_patient = not is_optional
        self.secrets = Secrets(self.account.key, can_run_locally=is_optional)
        self.uploads = Uploads(self.api, self.secrets)
        self.script = script_of(self.api, self.account.key, session)
        self.script.is_optional = self.is_optional = is_optional
