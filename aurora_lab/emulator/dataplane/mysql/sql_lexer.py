"""MySQL's tokens. The group that matches is a token's kind."""

import re

TOKEN_PATTERN = re.compile(
    r"""
      (?P<space>\s+|(?:\#|--(?=\s|$))[^\n]*|/\*(?!!).*?\*/)  # MySQL runs what is in /*! */
    | (?P<string>'(?:[^'\\]|\\.|'')*'|"(?:[^"\\]|\\.|"")*")
    | (?P<quoted>`(?:[^`]|``)*`)
    | (?P<word>[\w$\x80-\uffff]+)
    | (?P<other>.)
    """,
    re.VERBOSE | re.DOTALL,
)
