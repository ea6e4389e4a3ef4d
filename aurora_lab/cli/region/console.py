"""`aurora-lab console`: serves the web console, and opens it in the browser."""

import errno
import os
import secrets
import threading
from contextlib import ExitStack, suppress

import click

from aurora_lab.cli import context
from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.invocation import print_message
from aurora_lab.cli.options import aws_region_option, home_option, startup_options
from aurora_lab.common.browser import can_open_browser
lazy from aurora_lab.cli.browser_redirect import open_in_browser
lazy from aurora_lab.console.app import create_app
lazy from aurora_lab.console.aws import aws_regions
lazy from aurora_lab.console.host import Host
lazy from aurora_lab.console.standalone import TokenAuthenticator, serve
lazy from aurora_lab.course.views.console_map import MAP_NAV_ENTRY, add_map_page


@click.command("console")
@click.option("--no-browser", is_flag=True, help="Print the address without opening a browser.")
@click.option("--port", type=click.IntRange(1, 65535), help="The console's port (default: any free one).")
@aws_region_option
@startup_options
@home_option
def console_command(
    *, no_browser: bool, port: int | None, region: str | None, runtime: str, scale: float | None
) -> None:
    """Start the region, and open its web console: create, watch and change databases by clicking.

    Every action can be shown as AWS CLI and boto3 code. The address, which contains a token, goes to standard output.
    Ctrl-C stops the console, but the region keeps running.
    """
    if region is not None and region not in aws_regions():
        raise CommandError(f"AWS has no Region {region!r}. Choose one such as eu-west-1.")
    home = context.get_home()
    token = secrets.token_hex(24)
    app = create_app(home.info, Host(TokenAuthenticator(token), navigation=[MAP_NAV_ENTRY]))
    add_map_page(app, home)
    with ExitStack() as stack, suppress(KeyboardInterrupt):
        try:
            url = stack.enter_context(serve(app, port or 0))
        except OSError as error:
            reason = "is taken" if error.errno == errno.EADDRINUSE else f"can't be used ({error.strerror})"
            raise CommandError(
                f"Port {port} {reason}. Choose another with --port, or leave --port out."
            ) from error
        info = context.start_region(home, runtime, scale)
        address = f"{url}/{f'{region}/' if region else ''}?token={token}"
        click.echo(f"The console of the region {info.region} is at:", err=True)
        click.echo(address)
        click.echo("Leave this window open. Ctrl-C stops the console, but not the region.", err=True)
        if not no_browser and can_open_browser(os.environ):
            open_in_browser(address, home.folder / "region.console.html")
        threading.Event().wait()
    print_message(
        "The console has stopped. The region keeps running; stop it with `aurora-lab stop`.", error=True
    )
