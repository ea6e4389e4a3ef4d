"""A region's permanent names and secrets, and random resource ids."""

import secrets
import string
from dataclasses import asdict, dataclass

from aurora_lab.common.home import ACCOUNT, DEFAULT_REGION
from aurora_lab.emulator.controlplane.schema.documents import REGION
from aurora_lab.emulator.controlplane.store import Store

LOWERCASE_ALNUM = string.ascii_lowercase + string.digits
UPPERCASE_ALNUM = string.ascii_uppercase + string.digits


@dataclass(frozen=True, slots=True)
class Identity:
    """The names and secrets of one region, generated at its first start."""

    region: str
    account: str
    dns_id: str
    """The DNS label that all endpoints of an account in a Region share (FACTS 3.5)."""
    superuser_password: str
    """The password of `rdsadmin`, the only superuser of every server."""
    token: str
    """The token that authorizes calls to the lab API."""


def load_identity(store: Store, region: str = DEFAULT_REGION, first: Identity | None = None) -> Identity:
    """Return the identity from the state file, creating it if necessary.

    An additional Region uses the secrets of `first`, because a global database's data spans Regions.
    """
    with store.transaction():
        fields = store.get(REGION, "self")
        if fields is None:
            fields = asdict(
                Identity(
                    region=region,
                    account=ACCOUNT,
                    dns_id="c" + random_id(11, LOWERCASE_ALNUM),
                    superuser_password=first.superuser_password if first else secrets.token_urlsafe(24),
                    token=first.token if first else secrets.token_urlsafe(24),
                )
            )
            store.put(REGION, "self", fields)
    return Identity(**fields)


def random_id(length: int, alphabet: str = UPPERCASE_ALNUM) -> str:
    """Return a random string, as used in resource ids (`db-…`, `cluster-…`)."""
    return "".join(secrets.choice(alphabet) for _ in range(length))
