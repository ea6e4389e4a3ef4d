"""Decodes the text files that people write."""

import json


def decode_text(content: bytes, errors: str = "strict") -> str:
    """Decode UTF-8 or UTF-16, with or without a byte order mark. Raise UnicodeDecodeError.

    CRLF becomes LF, because bash would treat the CR as part of each command.
    """
    return content.decode(json.detect_encoding(content), errors).replace("\r\n", "\n")
