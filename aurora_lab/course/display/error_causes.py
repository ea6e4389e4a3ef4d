"""Finds the cause of a cell's error, where the cell's text and the error leave no doubt about it."""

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
"""Matches SQL such as `-c 'select 'Ada''`, where the shell strips the string literal's quotes."""
NESTED_DOUBLE_QUOTES = re.compile(r'\s-c +"[^"]*[(,=] *"([A-Za-z][\w ]*)"')
QUERY_WITH_ONE_ARGUMENT = re.compile(r"""\blab\.query\(\s*(?:f?"[^"]*"|f?'[^']*'|\w+)\s*\)""")
COMMENT_LINE = re.compile(r"^[ \t]*#.*", re.MULTILINE)
SPACE_AFTER_BACKSLASH = re.compile(r"\\[ \t]+$", re.MULTILINE)
SPACE_AFTER_BACKSLASH_ADVICE = (
    "There is a space after a `\\`, so the line doesn't continue. Delete that space."
)
OPTION_AS_COMMAND = re.compile(r"^[ \t]*(--?[a-z][\w-]*)[ \t]", re.MULTILINE)
LOGIN_OPTION = (
    r"(?<!\S)(?:(?:-[hUd]|--host(?:name)?|--port|--master-username|--master-user-password)[ =]+|PG[A-Z]+=)"
)
WORD_AS_LOGIN = re.compile(rf"""{LOGIN_OPTION}["']?([A-Z][A-Z_]+)["']?(?!\S)""")
SINGLE_QUOTED_VARIABLE = re.compile(rf"{LOGIN_OPTION}'(\$[A-Z][A-Z_]+)'")
SPACED_SETTING = re.compile(r"""(?i:options) ?= ?f?["']-c +([\w.]+)(?: +=|= +\w)""")
"""libpq's `options` or `PGOPTIONS`, which it splits at spaces."""
SQL_FUNCTION = (
    r"aurora_(?:db_instance_identifier|global_db_status|lab_storage_nodes|replica_status|version)"
    r"|pg_(?:backend_pid|is_in_recovery|postmaster_start_time)|clock_timestamp|current_database"
)
"""Matches SQL functions that the lessons call without arguments, and that share no name with a table or column."""
SELECTED_FUNCTION = re.compile(rf"(?:\bselect|\bfrom|,)\s+({SQL_FUNCTION})\b", re.IGNORECASE)
# SQLSTATEs
SYNTAX_ERROR = "42601"
UNDEFINED_COLUMN = "42703"
UNDEFINED_FUNCTION = "42883"
UNDEFINED_TABLE = "42P01"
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
    code = COMMENT_LINE.sub("", script)
    return (
        _find_continuation_cause(commands)
        or _find_variable_cause(code)
        or _find_uncalled_function(code)
        or find_option_cause(code)
        or (_find_quoting_cause(script) if exit_code else "")
    )


def find_option_cause(source: str) -> str:
    """Return what is wrong with the session settings in a cell, or "". The cell may have caught the error."""
    if setting := SPACED_SETTING.search(COMMENT_LINE.sub("", source)):
        return (
            f"PostgreSQL allows no spaces around `=` in a connection's options. Write `-c {setting[1]}=...`."
        )
    return ""


def _find_continuation_cause(commands: str) -> str:
    if SPACE_AFTER_BACKSLASH.search(commands):
        return SPACE_AFTER_BACKSLASH_ADVICE
    if option := OPTION_AS_COMMAND.search(commands):
        return f"The shell ran `{option[1]}` as a command of its own. End the line above it with `\\`."
    return ""


def _find_variable_cause(script: str) -> str:
    for name in WORD_AS_LOGIN.findall(script):
        if name in os.environ or re.search(rf"\b{name}=", script):
            return f'Without `$`, the shell passes the word `{name}` instead of its value. Write `"${name}"`.'
    if variable := SINGLE_QUOTED_VARIABLE.search(script):
        return f'In single quotes, the shell doesn\'t replace `{variable[1]}` with its value. Write `"{variable[1]}"`.'
    return ""


def _find_uncalled_function(code: str) -> str:
    names = (name for name in SELECTED_FUNCTION.findall(code) if not re.search(rf"{name}\s*\(", code))
    name = next(names, "")
    return name and _advise_parentheses(name)


def _advise_parentheses(function: str) -> str:
    return f"`{function}` is a function, so it needs parentheses: `{function}()`."


def _find_quoting_cause(script: str) -> str:
    if text := NESTED_SINGLE_QUOTES.search(script):
        return (
            f"The shell removed the quotes around `{text[1]}`, because the whole statement is in single quotes, too. "
            "Put the statement in double quotes."
        )
    if text := NESTED_DOUBLE_QUOTES.search(script):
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
    if sqlstate := getattr(error, "sqlstate", None):
        return _find_sql_cause(sqlstate, str(error), source) or _find_argument_cause(error, source)
    return _find_argument_cause(error, source) or find_option_cause(source)


def _find_sql_cause(sqlstate: str, message: str, source: str) -> str:
    # PostgreSQL has no error field for the missing name. In every locale, it is the message's first quoted text.
    quoted = re.search(r'"([^"]+)"', message)
    name = quoted[1] if quoted else ""
    if sqlstate in (UNDEFINED_COLUMN, UNDEFINED_TABLE) and re.fullmatch(f"{SQL_FUNCTION}|now", name):
        return _advise_parentheses(name)
    if sqlstate == UNDEFINED_COLUMN and re.search(rf'[(,=]\s*"{re.escape(name)}"', message):
        return f"In SQL, double quotes are for the name of a column. If you mean the text, write `'{name}'`."
    if sqlstate == UNDEFINED_FUNCTION and " == " in message.partition("\n")[0]:
        return "SQL compares with `=`, not `==`."
    if sqlstate == SYNTAX_ERROR and name == ".." and "..." in source:
        return "A `...` is still in the SQL. Replace it."
    return ""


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
    if SPACE_AFTER_BACKSLASH.search(line):
        return SPACE_AFTER_BACKSLASH_ADVICE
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
