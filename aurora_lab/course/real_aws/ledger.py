"""Records the accounts in which lessons were run, so that a teardown can warn about accounts that it didn't search.

The records are stored outside the lab's home, because AWS keeps billing after `aurora-lab reset` or a switch to
another home.
"""

import hashlib
import json
import shlex
from dataclasses import asdict, astuple, dataclass
from pathlib import Path

import platformdirs


def ledger_dir() -> Path:
    # Not "aurora-lab": on macOS the state folder of that name is the lab's default home.
    return Path(platformdirs.user_state_dir("aurora-lab-aws"))


def format_teardown_command(
    lesson: str | None, profile: str | None, region: str | None, *options: str
) -> str:
    """Return the `aurora-lab aws teardown` command line. Without `region`, it searches all Regions."""
    args = ["aurora-lab", "aws", "teardown", *([lesson] if lesson else [])]
    args += ["--profile", profile] if profile else []
    args += ["--region", region] if region else []
    return shlex.join([*args, *options])


@dataclass(frozen=True, slots=True)
class Deployment:
    """A lesson whose cells were run in an account, and whose teardown hasn't been verified yet."""

    lesson: str
    account: str
    profile: str
    region: str
    person: str
    """The value of the owner tag."""

    @property
    def file(self) -> Path:
        """The record's path. Each deployment has its own file, so that kernels and commands need no lock."""
        digest = hashlib.sha256(json.dumps(astuple(self)).encode()).hexdigest()[:12]
        return ledger_dir() / f"lesson-{self.lesson}-{digest}.json"

    def save(self) -> None:
        """Write the record. Raise OSError."""
        self.file.parent.mkdir(parents=True, exist_ok=True)
        self.file.write_text(json.dumps(asdict(self)), encoding="utf-8")

    def format_reminder(self) -> str:
        command = format_teardown_command(self.lesson, self.profile, self.region)
        return (
            f"Lesson {self.lesson} was run with the profile {self.profile!r} in account {self.account}, "
            f"{self.region}, and may still be billed: run `{command}`. (If that profile or account is gone, "
            f"delete {self.file}.)"
        )


def load_deployments(lesson: str | None = None) -> list[Deployment]:
    """Return the recorded deployments of one lesson, or of all."""
    recorded = []
    for file in sorted(ledger_dir().glob(f"lesson-{lesson or '*'}-*.json")):
        try:
            recorded.append(Deployment(**json.loads(file.read_text(encoding="utf-8"))))
        except OSError, ValueError, TypeError:
            continue  # A record is written before any resource is created, so a truncated one can be ignored.
    return recorded


def format_reminders(lesson: str | None = None) -> list[str]:
    """Return a line for each deployment that may still be billed, with the command that removes it."""
    return [deployment.format_reminder() for deployment in load_deployments(lesson)]
