"""A plugin that keeps AWS CLI v1 from contacting real AWS. `launchers.configure_shell_clients` enables it.

The AWS CLI overrides `AWS_ENDPOINT_URL` with a real AWS address for RDS and similar services in us-east-1, which
tutorials use, and for SQS, EMR and Health in every Region (`awscli/customizations/overridesslcommonname.py`). This
plugin:

- removes that override, so that `AWS_ENDPOINT_URL` applies;
- refuses any other connection to another machine, unless `--endpoint-url` is given;
- adds the token commands of version 2 to `aws dsql`;
- prints the lab's advice below an error, since a `%%bash` cell has no response for its card to read.

It runs in the AWS CLI's process, which has its own botocore, so it must not import AWS packages at module level.
"""

import atexit
import ipaddress
import os
import sys
from functools import partial
from typing import Any
from urllib.parse import urlsplit

lazy from awscli.customizations.commands import BasicCommand  # type: ignore[import-untyped]

from aurora_lab.common.advice import read_advice
from aurora_lab.common.type_aliases import Environment

ENDPOINT_VARIABLE = "AWS_ENDPOINT_URL"
LOOKUP_AUDIT_EVENTS = ("socket.getaddrinfo", "socket.gethostbyname")
CONNECT_AUDIT_EVENTS = ("socket.connect", "socket.sendto")
"""Audit events of `socket`. Lookups have the host as their first argument; the other events have the address as their
second.
"""

TOKEN_COMMANDS = {
    "generate-db-connect-admin-auth-token": "Generates a token for connecting to a DSQL cluster as admin.",
    "generate-db-connect-auth-token": (
        "Generates a token for connecting to a DSQL cluster as a user other than admin."
    ),
}
TOKEN_OPTIONS = [
    {"name": "hostname", "required": True, "help_text": "The cluster's endpoint."},
    {
        "name": "expires-in",
        "cli_type_name": "integer",
        "default": 900,
        "help_text": "The number of seconds for which the token is valid.",
    },
]


class RemoteHostError(Exception):
    """A command would have connected to another machine."""

    def __init__(self, host: str) -> None:
        super().__init__(
            f"{host} is not in the lab, and `aws` can only reach the lab in this shell. "
            "To restore your own AWS settings, see `aurora-lab env --unset`."
        )


def awscli_initialize(events: Any) -> None:
    """Register the plugin's handlers. The AWS CLI calls this when it starts."""
    events.register("session-initialized", partial(_restrict_to_lab, events))
    events.register("building-command-table.dsql", _add_token_commands)
    events.register("after-call", _print_advice_at_exit)


def _print_advice_at_exit(parsed: Any, **_: Any) -> None:
    if advice := read_advice(parsed):
        atexit.register(sys.stderr.write, f"The lab's advice: {advice}\n")


def has_only_local_endpoints(environ: Environment) -> bool:
    """Return whether the environment sets AWS endpoint URLs, and all of them are on this machine."""
    urls = [value for name, value in environ.items() if name.startswith(ENDPOINT_VARIABLE) and value]
    return bool(urls) and all(is_local_host(urlsplit(value).hostname) for value in urls)


def is_local_host(host: object) -> bool:
    """Return whether `host` is localhost or a loopback address, or isn't a host name at all."""
    text = host.decode("ascii", "replace") if isinstance(host, bytes | bytearray) else host
    if not isinstance(text, str) or text in ("", "localhost"):
        return True
    try:
        return ipaddress.ip_address(text).is_loopback
    except ValueError:
        return False


def block_remote_hosts(event: str, arguments: tuple[Any, ...]) -> None:
    """An audit hook that raises RemoteHostError before another machine is looked up or contacted."""
    if event in LOOKUP_AUDIT_EVENTS:
        host = arguments[0]
    elif event in CONNECT_AUDIT_EVENTS and isinstance(arguments[1], tuple):  # otherwise it is a Unix socket
        host = arguments[1][0]
    else:
        return
    if not is_local_host(host):
        raise RemoteHostError(str(host))


def _restrict_to_lab(events: Any, parsed_args: Any, **_: Any) -> None:
    """Undo the endpoint override and block remote hosts, once the command line has been parsed."""
    if parsed_args.endpoint_url is None and ENDPOINT_VARIABLE in os.environ:
        # Registered only now, so that it runs after the last handler that the AWS CLI itself registers.
        events.register_last("before-building-argument-table-parser", _clear_endpoint_override)
        if has_only_local_endpoints(os.environ):
            sys.addaudithook(block_remote_hosts)


def _clear_endpoint_override(parsed_globals: Any, **_: Any) -> None:
    parsed_globals.endpoint_url = None


def _add_token_commands(command_table: dict[str, Any], session: Any, **_: Any) -> None:
    class TokenCommand(BasicCommand):  # type: ignore[misc]
        """`aws dsql generate-db-connect-…-auth-token`."""

        ARG_TABLE = TOKEN_OPTIONS

        def _run_main(self, parsed_args: Any, parsed_globals: Any) -> int:
            client = self._session.create_client("dsql", region_name=parsed_globals.region)
            generate = getattr(client, self.NAME.replace("-", "_"))
            sys.stdout.write(f"{generate(parsed_args.hostname, ExpiresIn=parsed_args.expires_in)}\n")
            return 0

    for name, description in TOKEN_COMMANDS.items():
        command_class = type(name, (TokenCommand,), {"NAME": name, "DESCRIPTION": description})
        command_table.setdefault(name, command_class(session))
