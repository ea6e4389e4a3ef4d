"""Names for the plain types that many modules exchange."""

from collections.abc import Callable, Mapping
from typing import Any

Document = dict[str, Any]
"""A JSON object, such as a resource in the response of an AWS API or of the lab's API."""
Environment = Mapping[str, str]
"""Environment variables, by name."""
LineWriter = Callable[[str], None]
"""Shows the user a line of text, such as the current step of a long operation."""
