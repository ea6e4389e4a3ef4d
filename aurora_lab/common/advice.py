"""What the lab suggests after an API error. It travels in a header, so that the error's message stays AWS's."""

from typing import Any
from urllib.parse import unquote

ADVICE_HEADER = "x-aurora-lab-advice"


def read_advice(response: Any) -> str:
    """Return the advice in botocore's parsed response, such as a ClientError's, or ""."""
    metadata = response.get("ResponseMetadata", {}) if isinstance(response, dict) else {}
    return unquote(metadata.get("HTTPHeaders", {}).get(ADVICE_HEADER, ""))
