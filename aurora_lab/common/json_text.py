"""Reads JSON that may be damaged, or come from another program."""

import json

from aurora_lab.common.type_aliases import Document


def parse_json_object(text: str | bytes) -> Document:
    """Return the JSON object in `text`, or an empty one if the text is anything else."""
    try:
        parsed = json.loads(text)
    except ValueError, RecursionError:
        return {}
    return parsed if isinstance(parsed, dict) else {}
