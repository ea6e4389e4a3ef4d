"""Finds the cause of a cell's error, where the cell's text and the error leave no doubt about it."""

from __future__ import annotations

import os
import re

PYTHON_LINE = re.compile(
    r"^(?:import \w+$|from [\w.]+ import \w|print\(|[a-z_]\w*(?:\.\w+)+\(|\w+ = [\w.]+[(\[]).*", re.MULTILINE
)
SHELL_LINE = re.compile(
    r"""\s*(?:(?:\w+\ =\ )?(?:aws|psql|pg_dump|pg_restore|mysql|tofu|terraform|aurora-lab|sleep|echo)\ [-\w"'$]
    | (?:for|while|until|if)\ .*;\ *(?:do|then)\b
    | export\ \w+=
    | \w+=\$)""",
    re.VERBOSE,
)
SHELL_TEXT = re.compile(
    r"""\#[^\n]*|<<-?\s*["']?(\w+).*?\n\s*\1$|'[^']*'|"(?:\\.|[^"\\])*"|\(\(.*?\)\)|\\\n""",
    re.DOTALL | re.MULTILINE,
)
"""Comments, here-documents, strings, arithmetic and continued lines, in which no shell command starts."""
SPACED_ASSIGNMENT = re.compile(r"^[ \t]*(?:export +)?([A-Za-z_]\w*)(?: +=(?!=)|= +[\"'$])", re.MULTILINE)
BARE_WORD = re.compile(r"(?<![=!<>])= ?([A-Za-z][A-Za-z0-9]*(?:[-.][A-Za-z0-9]+)*) *(?:[,)]|$)", re.MULTILINE)
"""A value such as `first-1` or `db.t4g.medium`, after an equals sign and without quotes."""
NESTED_SINGLE_QUOTES = re.compile(r"\s-c +'[^']*'([A-Za-z][\w ]*)'")
"""SQL such as `-c 'select 'Ada''`, where the shell takes the text's quotes for its own."""
NESTED_DOUBLE_QUOTES = re.compile(r'\s-c +"[^"]*[(,=] *"([A-Za-z][\w ]*)"')
QUERY_WITH_ONE_ARGUMENT = re.compile(r"""\blab\.query\(\s*(?:f?"[^"]*"|f?'[^']*'|\w+)\s*\)""")
BASH_SYNTAX_EXIT_CODES = (2, 127)
"""A syntax error, and a command that wasn't found."""


def find_script_cause(script: str, exit_code: int) -> str:
    """Return what is wrong with a shell script, or "". The shell goes on after an error, so the code may be 0."""
    commands = SHELL_TEXT.sub(lambda text: text[0][0] + "_" * (len(text[0]) - 1), script)
    if python := PYTHON_LINE.search(commands):
        line = script[python.start() :].partition("\n")[0]
        advice = (
            f"`{line}` is Python, but the cell starts with `%%bash`, so the shell ran it. To use Python, delete the "
            "line `%%bash` and any shell commands."
        )
        return advice if exit_code in BASH_SYNTAX_EXIT_CODES else ""
    if assignment := SPACED_ASSIGNMENT.search(commands):
        name = assignment[1]
        return f"The shell didn't set `{name}`, because it allows no spaces around `=`. Write `{name}=...`."
    if exit_code and (text := NESTED_SINGLE_QUOTES.search(script)):
        return (
            f"The shell removed the quotes around `{text[1]}`, because the whole statement is in single quotes, too. "
            "Put the statement in double quotes."
        )
    if exit_code and (text := NESTED_DOUBLE_QUOTES.search(script)):
        return (
            f"The double quote before `{text[1]}` ended the statement, which is in double quotes, too. In SQL, text "
            f"goes between single quotes: `'{text[1]}'`."
        )
    return ""


def find_python_cause(error: BaseException, source: str) -> str:
    """Return why a Python cell raised this error, or ""."""
    is_unparsed = isinstance(error, SyntaxError) or type(error).__name__ == "UsageError"
    if is_unparsed and re.search(r"\S.*\n%%bash\b", source, re.DOTALL):
        return "`%%bash` only works as the first line of a cell. Move it to the top."
    if isinstance(error, SyntaxError):
        return _find_syntax_cause(error.text or "", source)
    if isinstance(error, NameError):
        words = (word for word in BARE_WORD.findall(source) if re.split("[-.]", word)[0] == error.name)
        return _advise_quotes(next(words, ""))
    return _find_argument_cause(error, source)


def _find_argument_cause(error: BaseException, source: str) -> str:
    if isinstance(error, TypeError) and QUERY_WITH_ONE_ARGUMENT.search(source):
        return '`lab.query` takes the host first, and then the SQL: `lab.query(host, "select 1")`.'
    for name in re.findall(r"\$\{?(\w+)", str(error)):
        if name in os.environ and re.search(rf"\$\{{?{name}\b", source):
            return f'Only a `%%bash` cell replaces `${name}` with its value. In Python, write `os.environ["{name}"]`.'
    if type(error).__name__ == "ParamValidationError" and repr(...) in str(error):
        return "A `...` is still in the cell. Replace it with a value."
    return ""


def _find_syntax_cause(line: str, source: str) -> str:
    # Python may stumble only over a later line of a script, such as a quote in its SQL.
    first = next((text for text in source.splitlines() if text.strip() and not text.startswith("#")), "")
    if shell_line := next(filter(SHELL_LINE.match, (first, line)), ""):
        command = shell_line.strip().rstrip("\\ ")
        return (
            f"`{command}` is a shell command, but this cell is Python. Make `%%bash` the cell's first line."
        )
    # No number continues with a letter, as in `us-west-2a`.
    return _advise_quotes(
        next((word for word in BARE_WORD.findall(line) if re.search(r"-\d+[a-z]", word)), "")
    )


def _advise_quotes(word: str) -> str:
    return (
        f'Without quotes, Python reads `{word}` as code. If you mean the text, write `"{word}"`.'
        if word
        else ""
    )
