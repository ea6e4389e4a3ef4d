"""A plugin for version 1 of the AWS CLI, named in the settings that lab shells have (`launchers.lead_aws_cli`).

In us-east-1 the AWS CLI gives RDS and similar services an AWS address, whatever `AWS_ENDPOINT_URL` says, and
SQS, EMR, Health in every Region (`awscli/customizations/overridesslcommonname.py`). Tutorials use us-east-1.
So:

- an address that nobody has typed is removed again, and `AWS_ENDPOINT_URL` counts;
- any other connection to another machine is refused, in a sentence. `--endpoint-url` may name any address;
- `aws dsql` gets the commands for tokens, which version 2 has.

It runs in the AWS CLI's process, which has its own botocore: nothing of AWS's may be imported up here.
"""

from __future__ import annotations

import ipaddress
import os
import sys
from collections.abc import Mapping
from functools import partial
from typing import Any
from urllib.parse import urlsplit

ENDPOINTS = "AWS_ENDPOINT_URL"
ADDRESS_IS_FIRST = ("socket.getaddrinfo", "socket.gethostbyname")
ADDRESS_IS_SECOND = ("socket.connect", "socket.sendto")
"""Audit events of Python's `socket`, by the position of the address in their arguments."""

TOKENS = {
    "generate-db-connect-admin-auth-token": "Makes a token with which user admin connects to a DSQL cluster.",
    "generate-db-connect-auth-token": "Makes a token with which a user other than admin connects to a DSQL cluster.",
}
TOKEN_OPTIONS = [
    {"name": "hostname", "required": True, "help_text": "The cluster's endpoint."},
    {
        "name": "expires-in",
        "cli_type_name": "integer",
        "default": 900,
        "help_text": "For how many seconds the token is good.",
    },
]


class ElsewhereError(Exception):
    """A command would have connected to another machine."""

    def __init__(self, host: str) -> None:
        super().__init__(
            f"{host} is not in the lab, and `aws` leads nowhere else in this shell. "
            "To get your own AWS settings back: `aurora-lab env --unset` says how."
        )


def awscli_initialize(events: Any) -> None:
    """Called by the AWS CLI when it starts."""
    events.register("session-initialized", partial(_stay, events))
    events.register("building-command-table.dsql", _add_tokens)


def leads_here(environ: Mapping[str, str]) -> bool:
    """Whether every endpoint that the environment names is on this machine."""
    named = [value for name, value in environ.items() if name.startswith(ENDPOINTS) and value]
    return bool(named) and all(is_here(urlsplit(value).hostname) for value in named)


def is_here(host: object) -> bool:
    """Whether a host's name or address is this machine's own, or a socket has neither."""
    text = host.decode("ascii", "replace") if isinstance(host, bytes | bytearray) else host
    if not isinstance(text, str) or text in ("", "localhost"):
        return True
    try:
        return ipaddress.ip_address(text).is_loopback
    except ValueError:
        return False


def refuse_elsewhere(event: str, arguments: tuple[Any, ...]) -> None:
    """An audit hook. Raises ElsewhereError before anything is sent to, or asked about, another machine."""
    if event in ADDRESS_IS_FIRST:
        host = arguments[0]
    elif event in ADDRESS_IS_SECOND and isinstance(arguments[1], tuple):  # otherwise it is a Unix socket
        host = arguments[1][0]
    else:
        return
    if not is_here(host):
        raise ElsewhereError(str(host))


def _stay(events: Any, parsed_args: Any, **_: Any) -> None:
    """Called once the command line has been read."""
    if parsed_args.endpoint_url is None and ENDPOINTS in os.environ:
        # Only now, to come after the last handler that the AWS CLI itself registers.
        events.register_last("before-building-argument-table-parser", _forget_endpoint)
        if leads_here(os.environ):
            sys.addaudithook(refuse_elsewhere)


def _forget_endpoint(parsed_globals: Any, **_: Any) -> None:
    parsed_globals.endpoint_url = None


def _add_tokens(command_table: dict[str, Any], session: Any, **_: Any) -> None:
    from awscli.customizations.commands import BasicCommand  # type: ignore[import-untyped] # noqa: PLC0415

    class TokenCommand(BasicCommand):  # type: ignore[misc]
        """`aws dsql generate-db-connect-…-auth-token`."""

        ARG_TABLE = TOKEN_OPTIONS

        def _run_main(self, parsed_args: Any, parsed_globals: Any) -> int:
            client = self._session.create_client("dsql", region_name=parsed_globals.region)
            generate = getattr(client, self.NAME.replace("-", "_"))
            sys.stdout.write(f"{generate(parsed_args.hostname, ExpiresIn=parsed_args.expires_in)}\n")
            return 0

    for name, description in TOKENS.items():
        made = type(name, (TokenCommand,), {"NAME": name, "DESCRIPTION": description})
        command_table.setdefault(name, made(session))
