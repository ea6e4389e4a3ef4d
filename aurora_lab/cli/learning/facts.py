"""`aurora-lab facts`: looks up the facts that lessons cite, with their sources."""

import textwrap
from datetime import datetime

import click

from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.invocation import print_message
from aurora_lab.course.facts import Fact, FactTable, UnknownFactError, load_facts

MAX_RESULTS = 20
SUMMARY_WIDTH = 100


@click.command("facts")
@click.argument("words", nargs=-1)
@click.option(
    "--older-than",
    type=click.DateTime(["%Y-%m-%d", "%Y-%m"]),
    metavar="DATE",
    help="List facts last verified before this date, such as 2026-06-01, oldest first.",
)
def facts_command(words: tuple[str, ...], older_than: datetime | None) -> None:
    """Show the fact that a lesson cites as [3.11] (`facts 3.11`), or search the facts for WORDS.

    Without WORDS, list the sections.
    """
    table = load_facts()
    if older_than is not None:
        _print_outdated(table, " ".join(words), f"{older_than:%Y-%m-%d}")
    elif not words:
        _print_sections(table)
    elif len(words) == 1 and words[0].strip("[]").replace(".", "").isdigit():
        try:
            click.echo(repr(table.get(words[0]).to_card(table.abbreviations)))
        except UnknownFactError as error:
            raise CommandError(str(error)) from error
    else:
        _print_search_results(table, " ".join(words))


def _print_outdated(table: FactTable, query: str, day: str) -> None:
    matching = {fact.number for fact in table.search(query)}
    outdated = [fact for fact in table.checked_before(day) if fact.number in matching]
    for fact in outdated:
        click.echo(f"{fact.last_checked or 'no date':10} {_format_summary(fact)}")
    print_message(f"{len(outdated)} of {len(matching)} were last verified before {day}.")


def _format_summary(fact: Fact) -> str:
    return (
        f"{fact.number:>6}  {textwrap.shorten(fact.text.replace('**', ''), SUMMARY_WIDTH, placeholder=' …')}"
    )


def _print_sections(table: FactTable) -> None:
    for section, rows in table.by_section().items():
        click.echo(f"{rows[0].number:>5} to {rows[-1].number:<6} {section}")
    print_message(
        "Show a fact with `aurora-lab facts 3.11`, or search with `aurora-lab facts reader endpoint`."
    )


def _print_search_results(table: FactTable, query: str) -> None:
    matches = table.search(query)
    if not matches:
        raise CommandError(f"No fact has all of these words: {query}. Try fewer words.")
    for fact in matches[:MAX_RESULTS]:
        click.echo(_format_summary(fact))
    if len(matches) > MAX_RESULTS:
        click.echo(f"{len(matches) - MAX_RESULTS} more. Add more words to narrow the search.")
