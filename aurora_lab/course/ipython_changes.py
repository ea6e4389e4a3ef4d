"""Changes to a notebook's IPython when the lab is imported."""

from __future__ import annotations

import tokenize
from typing import Any

from IPython.core.inputtransformer2 import SystemAssign

from aurora_lab.course.short_errors import shorten
from aurora_lab.course.views.plots import follow_theme


def prepare(shell: Any) -> None:
    """Shorten errors, let every IPython read `name = !command`, and let plots follow the page's theme."""
    shorten()
    read_captures(shell)
    follow_theme(shell)


# Makes `name = !command` work if IPython is older than the kernel's Python, as in Google Colab.
#
# Since Python 3.12, the tokenizer takes `!` for an operator, which an older IPython doesn't find. What the lessons
# teach would be a syntax error.


class Capture(SystemAssign):
    """IPython's own rule, given the tokens as it knows them."""

    @classmethod
    def find(cls, tokens_by_line: list[list[tokenize.TokenInfo]]) -> Any:
        """The first such line of a cell, or None."""
        known = [[_as_before(token) for token in line] for line in tokens_by_line]
        return super().find(known)  # type: ignore[no-untyped-call]


def read_captures(shell: Any) -> None:
    """Let a notebook's IPython read `name = !command`, if it doesn't."""
    if "getoutput" not in shell.transform_cell("name = !command\n"):
        shell.input_transformer_manager.token_transformers.append(Capture)


def _as_before(token: tokenize.TokenInfo) -> tokenize.TokenInfo:
    return token._replace(type=tokenize.ERRORTOKEN) if token.string == "!" else token
