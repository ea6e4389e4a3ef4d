"""Tests that the commands that we show do the same at the prompts of zsh and bash as in a bash script.

At zsh's prompt, `#` starts no comment, `[0]` is a pattern, and `$name` isn't split. At both, `!` recalls history.
"""

import re
from collections.abc import Iterator

import pytest

from aurora_lab.authoring.outline import COMMANDS_HEADING
from aurora_lab.console.code import render_code
from aurora_lab.console.steps import Call, LoginSecret, Password, Poll
from aurora_lab.course.places import find_places
from aurora_lab.emulator.controlplane.engines.postgresql import RESERVED_WORDS
from support import ROOT
from support.course.pasted_blocks import PAGES, REHEARSAL_HEADING, read_blocks, read_markdown
from support.shells import PROMPTS, SCRIPT, paste, write_stubs

pytestmark = pytest.mark.extended

OUR_PROGRAMS = (
    "aurora-lab",
    "aws",
    "docker",
    "mysql",
    "mysqldump",
    "pip",
    "psql",
    "pytest",
    "terraform",
    "uv",
)
OTHER_PROGRAMS = (
    "# .ci/run bash brew curl date git grep helm kubectl openssl pipx python python3 scp sed seq sh sleep sudo "
    "tr wc wait_for_new_writer xargs"
)
EXISTING_FILES = ("aurora-workshop/learners/a/aurora-lab/05_a.ipynb", "tests/releases/surfaces/a")
"""What the commands' patterns and redirections assume."""
INLINE_COMMAND = re.compile(rf"`((?:{'|'.join(OUR_PROGRAMS)}) [^`\n]*)`")
BILLED_CREATION = re.compile(
    r"(create|restore)-(db-)?(cluster |cluster-(from|to|snap)|instance|proxy|key)|terraform apply"
)
SUSPECT_NAMES = {
    "file",
    "integrity",
    "library",
    "link",
    "mapping",
    "owner",
    "permission",
    "recovery",
    "token",
}
"""SQL key words of the same kind as those that RDS is known to refuse (FACTS 21.21)."""
SHELL_SYNTAX = re.compile(r"[][*?!#=^]")


def shell_blocks(markdown: str) -> list[str]:
    # A loop that waits for a status ends after one round.
    return [re.sub(r"\bsleep \d+", "break", block) for block in read_blocks(markdown)]


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("stubs")
    write_stubs(folder, [*OUR_PROGRAMS, *OTHER_PROGRAMS.split()])
    for name in EXISTING_FILES:
        (folder / name).parent.mkdir(parents=True)
        (folder / name).touch()
    return folder


def assert_pasteable(text, folder):
    expected, errors = paste(text, SCRIPT, folder)
    assert errors == "", "If a program is missing, add it to OTHER_PROGRAMS."
    assert expected
    for name, shell in PROMPTS.items():
        assert paste(text, shell, folder)[0] == expected, f"{name} makes other calls"


@pytest.mark.parametrize("source", find_places().lesson_numbers())
def test_blocks_of_lesson_or_package_page(source, folder):
    assert_pasteable("".join(shell_blocks(read_markdown(source))), folder)


def find_unsafe_commands(script: str) -> Iterator[str]:
    for command in script.replace("\\\n", " ").splitlines():
        is_instance = re.search(r"rds (create|restore)-db-instance", command)
        has_storage = re.search(r"rds create-db-(cluster |instance (?!.*--db-cluster-identifier))", command)
        if is_instance and "--no-publicly-accessible" not in command:
            yield f"public: {command}"
        if has_storage and not re.search(r"--storage-encrypted|--kms-key-id|--with-express-conf", command):
            yield f"unencrypted: {command}"
        if re.search(r"""(PASSWORD=|_PWD=| password=| --master-user-password[ =]+)"?[^$"\s]""", command):
            yield f"password: {command}"


@pytest.mark.parametrize("source", [*find_places().lesson_numbers(), "docs/learners/cheat-sheet.md"])
def test_commands_for_work_are_private_and_encrypted_and_contain_no_password(source):
    section = read_markdown(source).rpartition(f"## {COMMANDS_HEADING}\n")[2]
    assert list(find_unsafe_commands("".join(shell_blocks(section)))) == []


@pytest.mark.parametrize("source", [*find_places().lesson_numbers(), "docs/learners/cheat-sheet.md"])
def test_what_is_offered_for_aws_has_a_price_and_no_fixed_region_or_key_word(source):
    """`test_work_commands.py` and `test_rehearsal.py` verify that it is deleted, too."""
    text = read_markdown(source)
    text = (
        text[max(text.find(REHEARSAL_HEADING), 0) :]
        if source == "05"
        else text.rpartition(f"## {COMMANDS_HEADING}\n")[2]
    )
    script = "".join(shell_blocks(text))
    assert re.search(r"\$\d", re.sub(r"(?s)```.*?```", "", text)) or not BILLED_CREATION.search(script)
    assert re.findall(r"--(?:region|availability-zone) \W?[a-z]+-[a-z]+-\d", script) == []
    names = re.findall(r"(?:--(?:database-name|db-name|master-username) |PGUSER=)(\w+)", script)
    assert {*names} & (RESERVED_WORDS | SUSPECT_NAMES) == set()


@pytest.mark.parametrize("source", ["05", "docs/learners/cheat-sheet.md", "docs/learners/first-cluster.md"])
def test_pages_for_a_learners_own_terminal_turn_the_pager_off(source):
    assert 'AWS_PAGER=""' in "".join(shell_blocks(read_markdown(source)))


def test_unsafe_commands_are_detected():
    script = "export PGPASSWORD='a'\naws rds create-db-instance \\\n  --master-user-password a"
    problems = [problem.partition(":")[0] for problem in find_unsafe_commands(script)]
    assert problems == ["password", "public", "unencrypted", "password"]


def test_blocks_of_readme_and_manual(folder, subtests):
    for page in PAGES:
        if text := "".join(shell_blocks(read_markdown(page))):
            with subtests.test(page):
                assert_pasteable(text, folder)


def test_commands_within_sentences_of_pages_hints_and_messages(folder):
    files = [*ROOT.glob("aurora_lab/**/*.py"), *ROOT.glob("checks/**/*.py"), *ROOT.glob("solutions/*.py")]
    texts = [*map(read_markdown, PAGES), *(file.read_text(encoding="utf-8") for file in files)]
    commands = {
        re.sub(r"\{[^{}]*\}", "FIELD", command).replace('\\"', '"')
        for text in texts
        for command in INLINE_COMMAND.findall(text)
    }
    assert_pasteable("\n".join(sorted(filter(SHELL_SYNTAX.search, commands))), folder)


@pytest.mark.parametrize("text", ["=ls", "it's #1!", "a[0]*", "~ $HOME", "a\tb"])
def test_code_that_the_console_shows(text, folder):
    params = {
        "Text": text,
        "Tags": [{"Key": text}],
        "Secret": LoginSecret(text, Password("secret", "PASSWORD")),
    }
    call = Call("us-west-2", "rds", "change", params, path=("DBClusters", 0, "Status"))
    script = render_code(
        [call, Poll(Call("us-west-2", "rds", "describe", {}), "A[?B] | [0]", text)], "us-west-2"
    ).cli
    assert_pasteable(script.replace("sleep 1", "break"), folder)


@pytest.mark.parametrize(
    "text",
    ["uv run  # a comment", "aws --query A[0]", 'aws "a!b"', "names=$(aws); psql $names"],
)
def test_known_mistakes_are_detected(text, folder):
    with pytest.raises(AssertionError, match="makes other calls"):
        assert_pasteable(text, folder)
