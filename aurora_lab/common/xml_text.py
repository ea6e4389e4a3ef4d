"""Makes text fit for XML, since `xml.etree` writes characters that no parser accepts."""

import re

INVALID_CHARACTER_PATTERN = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1f\ud800-\udfff\ufffe\uffff]")


def strip_invalid_xml(text: str) -> str:
    """Remove the characters that XML 1.0 doesn't allow even if escaped, such as the ESC of a terminal's colors."""
    return INVALID_CHARACTER_PATTERN.sub("", text)
