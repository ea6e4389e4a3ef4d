"""Refuses a version of moto that the lab wasn't tested with.

The lab uses moto's private attributes. Under another version, resources could silently come back incomplete, and
then be stored that way.
"""

import re
from typing import Final

lazy import moto

from aurora_lab.emulator.controlplane.api.errors import AwsError

OLDEST_TESTED: Final = (5, 2, 7)
NEWEST_TESTED: Final = (5, 2, 7)
REQUIREMENT: Final = "moto>={}.{}.{},<={}.{}.{}".format(*OLDEST_TESTED, *NEWEST_TESTED)


def require_tested_moto() -> None:
    version = moto.__version__
    if not OLDEST_TESTED <= tuple(map(int, re.findall(r"\d+", version))) <= NEWEST_TESTED:
        # No SDK retries HTTP 501.
        raise AwsError(
            "UnsupportedMotoVersion",
            f"The local Aurora region can't provide this service with moto {version}. Nothing stored has changed. "
            f'Run `uv sync` or `pip install "{REQUIREMENT}"`, then `aurora-lab stop` and `aurora-lab start`.',
            501,
            sender=False,
        )
