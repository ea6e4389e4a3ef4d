"""What the drill advises, given what a program said last."""

from __future__ import annotations

import pytest

from aurora_lab.programs.drill.findings import Limits, Outcome, judge, last_words, new_error

NODE = """\
node:events:502
      throw er; // Unhandled 'error' event
      ^

error: terminating connection due to administrator command
    at Parser.parseErrorMessage (parser.js:285:98)
Emitted 'error' event on BoundPool instance at:
    at Client.idleListener (index.js:57:10) {
  severity: 'FATAL',
}

Node.js v20.20.2"""


@pytest.mark.parametrize(
    ("code", "lines", "advice"),
    [
        pytest.param(1, NODE.splitlines(), "pool.on('error'", id="nobody listens"),
        pytest.param(1, ["psycopg.OperationalError: gone"], "Catch the error", id="nobody catches"),
        pytest.param(None, ["OperationalError: the connection is closed"], "Have it close", id="kept"),
        pytest.param(None, ["sold 5 cups"], "limit how long", id="silence"),
        pytest.param(None, ["cache error 7: no connection"], "limit how long", id="as before"),
        pytest.param(None, ["error: no such customer"], "limit how long", id="about something else"),
    ],
)
def test_the_advice_follows_from_what_it_said(code: int | None, lines: list[str], advice: str) -> None:
    said = new_error(lines, ["cache error 1: no connection"]) if code is None else last_words(lines)
    outcome = Outcome("failover", "…", gap=8.0, wrote_again=False, exit_code=code, last_line=said)
    judge(outcome, Limits())
    assert advice in outcome.sentence
