"""`load_facts`: shows the sources of what lessons say."""

from __future__ import annotations

import textwrap
from datetime import datetime

import click

from aurora_lab.cli.failure import CommandError
from aurora_lab.cli.typed import say
from aurora_lab.course.facts import Fact, FactTable, UnknownFactError, load_facts

SHOWN = 20
WIDTH = 100


@click.command("facts")
@click.argument("words", nargs=-1)
@click.option(
    "--older-than",
    type=click.DateTime(["%Y-%m-%d", "%Y-%m"]),
    metavar="DATE",
    help="List what was last looked up before this day, as 2026-06-01, oldest first.",
)
def facts_command(words: tuple[str, ...], older_than: datetime | None) -> None:
    """Show the fact that a lesson cites as [3.11] (`facts 3.11`), or find facts by WORDS.

    Without words it lists the sections.
    """
    table = load_facts()
    if older_than is not None:
        _old(table, " ".join(words), f"{older_than:%Y-%m-%d}")
    elif not words:
        _sections(table)
    elif len(words) == 1 and words[0].strip("[]").replace(".", "").isdigit():
        try:
            click.echo(repr(table.get(words[0]).to_card(table.abbreviations)))
        except UnknownFactError as error:
            raise CommandError(str(error)) from error
    else:
        _found(table, " ".join(words))


def _old(table: FactTable, words: str, day: str) -> None:
    wanted = {fact.number for fact in table.search(words)}
    found = [fact for fact in table.checked_before(day) if fact.number in wanted]
    for fact in found:
        click.echo(f"{fact.last_checked or 'no date':10} {_short(fact)}")
    say(f"{len(found)} of {len(wanted)} were last looked up before {day}.")


def _short(fact: Fact) -> str:
    return f"{fact.number:>6}  {textwrap.shorten(fact.text.replace('**', ''), WIDTH, placeholder=' …')}"


def _sections(table: FactTable) -> None:
    for section, rows in table.by_section().items():
        click.echo(f"{rows[0].number:>5} to {rows[-1].number:<6} {section}")
    say("One of them: `aurora-lab facts 3.11`. Some of them: `aurora-lab facts reader endpoint`.")


def _found(table: FactTable, words: str) -> None:
    found = table.search(words)
    if not found:
        raise CommandError(f"No fact has all of these words: {words}. Try fewer.")
    for fact in found[:SHOWN]:
        click.echo(_short(fact))
    if len(found) > SHOWN:
        click.echo(f"{len(found) - SHOWN} more. Say more words to see them.")
