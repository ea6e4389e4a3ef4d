"""`python -m aurora_lab.manual.reference`: updates the generated pages in a checkout."""

import click

from aurora_lab.manual.reference.pages import FOLDER, write_pages


@click.command()
def main() -> None:
    """Update the generated pages in docs/reference/, and print the names of those that changed."""
    if not FOLDER.is_dir():
        raise click.ClickException("There is no docs/reference/ here. Run this in a clone of the repository.")
    for name in write_pages(FOLDER):
        click.echo(f"Updated docs/reference/{name}")


if __name__ == "__main__":
    main()
