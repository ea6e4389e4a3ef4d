"""Writes recorded steps as a bash script for the AWS CLI, and as Python for boto3.

User input appears only in quoted literals: never in a comment or a name.
"""

import json
import re
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from textwrap import indent
from typing import Any

from botocore import xform_name

from aurora_lab.console.steps import LoginSecret, Password, Poll, ResponsePath, Step, Variable, Wait

LINE_WIDTH = 72
"""A call that is longer than this gets a line for each parameter. The console's panel may be 600 pixels wide."""
INDENT = "    "
SHORTHAND_VALUE_PATTERN = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.:/-]*")
"""Matches the strings that need no quoting in the CLI's shorthand syntax, `Key=a,Value=b`."""
CLI_SPECIAL_PATTERN = re.compile(r"-|(?:fileb?|https?)://")
"""Matches arguments that the CLI doesn't take as text: it reads them as an option, or from a file or URL."""
LOGIN_SECRET_PROGRAM = (
    'import json, sys; print(json.dumps({"username": sys.argv[1], "password": sys.argv[2]}))'
)


@dataclass(frozen=True, slots=True)
class Code:
    cli: str
    boto3: str


def render_code(steps: Sequence[Step], default_region: str) -> Code:
    """Return both scripts. They name a Region only where it isn't `default_region`."""
    commands = []
    for number, step in enumerate(steps, 1):
        commands.append(_shell_step(step, default_region))
        if isinstance(step, Poll) and number < len(steps):
            commands.append('[ -n "$STATUS" ]')  # A failed call ends the loop, too.
    # Nothing runs after a command that has failed, or that Ctrl-C has ended.
    return Code(" &&\n".join(commands), _python_script(steps, default_region))


def _shell_step(step: Step, default_region: str) -> str:
    if isinstance(step, Wait):
        command = f"aws rds wait {step.waiter.replace('_', '-')}"
        return _shell_command(command, _shell_options(step.params, step.region, default_region))
    call = step.call if isinstance(step, Poll) else step
    options = _shell_options(call.params, call.region, default_region)
    if query := step.query if isinstance(step, Poll) else _jmespath(call.path):
        options.append(f"--query {shlex.quote(query)} --output text")
    command = _shell_command(f"aws {call.service} {call.operation.replace('_', '-')}", options)
    if isinstance(step, Poll):
        # The loop also ends if the command fails, since the status would then never change.
        condition = f'[ "$STATUS" {"=" if step.until_changed else "!="} {_shell_scalar(step.value)} ]'
        return f"while STATUS=$({command}) &&\n{INDENT}{condition}; do sleep 1; done"
    return f"{call.variable.upper()}=$({command})" if call.variable else command


def _shell_command(command: str, options: Sequence[str]) -> str:
    line = " ".join((command, *options))
    return line if len(line) <= LINE_WIDTH else f" \\\n{INDENT}".join((command, *options))


def _shell_options(params: Mapping[str, Any], region: str, default_region: str) -> list[str]:
    as_json = {name: value for name, value in params.items() if _needs_input_json(value)}
    options = [_shell_option(name, value) for name, value in params.items() if name not in as_json]
    if as_json:
        options.append(f"--cli-input-json {_shell_json(as_json)}")
    if region != default_region:
        options.append(f"--region {shlex.quote(region)}")
    return options


def _needs_input_json(value: Any) -> bool:
    """Return whether the value would change as an argument, on its way through the page, the shell or the CLI."""
    if not isinstance(value, str) or isinstance(value, Variable | LoginSecret):
        return False
    return bool(CLI_SPECIAL_PATTERN.match(value)) or not value.replace("\n", "").isprintable()


def _shell_option(name: str, value: Any) -> str:
    option = xform_name(name, "-")
    if isinstance(value, bool):
        return f"--{option}" if value else f"--no-{option}"
    # With a space, a password that starts with `-` would be read as an option.
    if isinstance(value, Password):
        return f"--{option}={_shell_scalar(value)}"
    if isinstance(value, list | dict):
        items = value if isinstance(value, list) else [value]
        words = [_shorthand(item) for item in items]
        return f"--{option} {' '.join(words) if words and all(words) else _shell_json(value)}"
    return f"--{option} {_shell_scalar(value)}"


def _shell_scalar(value: Any) -> str:
    if isinstance(value, LoginSecret):
        arguments = f"{_shell_scalar(value.username)} {_shell_scalar(value.password)}"
        return f'"$(python3 -c {shlex.quote(LOGIN_SECRET_PROGRAM)} {arguments})"'
    if isinstance(value, Variable):
        return f'"${value.name.upper()}"'
    word = shlex.quote(value.isoformat() if isinstance(value, datetime) else str(value))
    return f"'{word}'" if word.startswith("=") else word  # zsh would replace `=name` with a program's path


def _shorthand(value: Any) -> str:
    """Return a list item or a flat structure in the CLI's shorthand syntax, or "" if it needs JSON."""
    if isinstance(value, dict):
        members = {key: "" if isinstance(item, dict) else _shorthand(item) for key, item in value.items()}
        return ",".join(f"{key}={item}" for key, item in members.items()) if all(members.values()) else ""
    if isinstance(value, Variable):
        return _shell_scalar(value)
    if isinstance(value, str):
        return value if SHORTHAND_VALUE_PATTERN.fullmatch(value) and not _needs_input_json(value) else ""
    return "" if isinstance(value, list) else json.dumps(value)


def _shell_json(value: Any) -> str:
    """Return one shell word with the value as JSON. Variables are ids and ARNs, which need no escaping in JSON."""
    # Literal text and the names of variables alternate.
    parts = _json_text(value).split("\0")
    return "".join(f'"${part}"' if index % 2 else shlex.quote(part) for index, part in enumerate(parts))


def _json_text(value: Any) -> str:
    """Return the value as JSON, with each variable's name between two NUL characters, which JSON never contains."""
    if isinstance(value, Variable):
        return f'"\0{value.name.upper()}\0"'
    if isinstance(value, dict):
        members = (f"{json.dumps(key)}: {_json_text(item)}" for key, item in value.items())
        return f"{{{', '.join(members)}}}"
    if isinstance(value, list):
        return f"[{', '.join(map(_json_text, value))}]"
    return json.dumps(value, ensure_ascii=not str(value).isprintable())


def _jmespath(path: ResponsePath) -> str:
    return "".join(f"[{key}]" if isinstance(key, int) else f".{key}" for key in path).lstrip(".")


class _PythonWriter:
    """Writes statements, and collects the imports and clients that they use."""

    def __init__(self, default_region: str) -> None:
        self._default_region = default_region
        self.modules: set[str] = set()
        self.clients: dict[str, str] = {}

    def statement(self, step: Step) -> str:
        if isinstance(step, Wait):
            return self._call(
                f'{self._client(step.region, "rds")}.get_waiter("{step.waiter}").wait', step.params
            )
        call = step.call if isinstance(step, Poll) else step
        expression = self._call(f"{self._client(call.region, call.service)}.{call.operation}", call.params)
        expression += "".join(f"[{self._literal(key)}]" for key in call.path)
        if isinstance(step, Poll):
            self.modules |= {"jmespath", "time"}
            arguments = indent(f"{self._literal(step.query)},\n{expression},", INDENT)
            comparison = f"{'==' if step.until_changed else '!='} {self._literal(step.value)}"
            return f"while jmespath.search(\n{arguments}\n) {comparison}:\n{INDENT}time.sleep(1)"
        return f"{call.variable} = {expression}" if call.variable else expression

    def _client(self, region: str, service: str) -> str:
        is_default = region == self._default_region
        name = (service if is_default else f"{service}_{region}").replace("-", "_")
        arguments = "" if is_default else f", region_name={self._literal(region)}"
        self.clients[name] = f'{name} = boto3.client("{service}"{arguments})'
        return name

    def _call(self, function: str, params: Mapping[str, Any]) -> str:
        arguments = [f"{name}={self._literal(value)}" for name, value in params.items()]
        line = f"{function}({', '.join(arguments)})"
        if len(line) <= LINE_WIDTH:
            return line
        return "\n".join((f"{function}(", *(f"{INDENT}{argument}," for argument in arguments), ")"))

    def _literal(self, value: Any) -> str:
        if isinstance(value, LoginSecret):
            self.modules.add("json")
            return f"json.dumps({self._literal({'username': value.username, 'password': value.password})})"
        if isinstance(value, Password):
            self.modules.add("os")
            return f'os.environ["{value.name}"]'
        if isinstance(value, dict):
            members = (f"{self._literal(key)}: {self._literal(item)}" for key, item in value.items())
            return f"{{{', '.join(members)}}}"
        if isinstance(value, list):
            return f"[{', '.join(map(self._literal, value))}]"
        return value.name if isinstance(value, Variable) else _python_scalar(value)


def _python_scalar(value: Any) -> str:
    if isinstance(value, datetime):
        value = value.isoformat()
    if isinstance(value, str) and value.isprintable() and '"' not in value:
        return json.dumps(value, ensure_ascii=False)
    return repr(value)


def _python_script(steps: Sequence[Step], default_region: str) -> str:
    writer = _PythonWriter(default_region)
    statements = [writer.statement(step) for step in steps]
    blocks = (
        [f"import {module}" for module in sorted(writer.modules)],
        ["import boto3"],
        list(writer.clients.values()),
        statements,
    )
    return "\n\n".join("\n".join(block) for block in blocks if block)
