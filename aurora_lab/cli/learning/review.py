"""`aurora-lab review`: asks the spaced-repetition questions that are due."""

import click
lazy from rich.markdown import Markdown
lazy from rich.theme import Theme

from aurora_lab.cli import context
from aurora_lab.cli.options import home_option
from aurora_lab.course.display.cards import TEXT_WIDTH, Card
from aurora_lab.course.overview.review_prompt import ask_due_questions
from aurora_lab.course.places import find_places


@click.command("review")
@home_option
def review_command() -> None:
    """Answer the review questions that are due, five at most.

    These are the lessons' predictions. Each is repeated just before most people would forget the answer: first after
    days, then after weeks and months. A wrong answer costs nothing.
    """

    console = context.make_console()
    # Rich's default style gives code a black background, even in a light terminal.
    console.push_theme(Theme({"markdown.code": "bold"}))

    def read_answer(prompt: str) -> str:
        try:
            return str(click.prompt(prompt, default="", show_default=False, prompt_suffix=""))
        except click.Abort:  # Ctrl-C and Ctrl-D stop like an empty line, but print no newline.
            click.echo()
            return ""

    def display(content: Card | str) -> None:
        if isinstance(content, str):
            text = Markdown(content, code_theme="bw")
            console.print(text, soft_wrap=False, width=min(console.width, TEXT_WIDTH))
        else:
            click.echo(f"{content!r}\n")

    ask_due_questions(find_places(), context.get_home(), display, read_answer)
