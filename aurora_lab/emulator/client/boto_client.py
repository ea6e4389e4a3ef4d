"""Creates AWS clients for the region, whatever credentials and proxies the user has set."""

from typing import Any

import botocore.session
from botocore.config import Config

from aurora_lab.common.home import DUMMY_KEY, DUMMY_SECRET, RegionInfo


def create_region_client(info: RegionInfo, service: str, session: Any = None, **config: Any) -> Any:
    """Return a client that calls the region with the dummy keys and no proxy. `config` goes to `Config`."""
    # Use botocore, because boto3 takes 50% longer to import while a learner waits.
    return (session or botocore.session.Session()).create_client(
        service,
        region_name=info.region,
        endpoint_url=info.url,
        aws_access_key_id=DUMMY_KEY,
        aws_secret_access_key=DUMMY_SECRET,
        config=Config(proxies={}, **config),
    )
