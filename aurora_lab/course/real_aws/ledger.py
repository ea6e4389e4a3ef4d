"""Records in which accounts lessons were run, so that a teardown with another profile can point to them.

The records are kept outside the lab's home: AWS goes on billing after `aurora-lab reset`, and whichever home is used.
"""

from __future__ import annotations

import hashlib
import json
import shlex
from dataclasses import asdict, astuple, dataclass
from pathlib import Path

import platformdirs


def folder() -> Path:
    # Not "aurora-lab": on macOS the state folder of that name is the lab's default home.
    return Path(platformdirs.user_state_dir("aurora-lab-aws"))


def teardown_command(lesson: str | None, profile: str | None, region: str | None, *options: str) -> str:
    """The command to type. Without `region` it searches all Regions."""
    words = ["aurora-lab", "aws", "teardown", *([lesson] if lesson else [])]
    words += ["--profile", profile] if profile else []
    words += ["--region", region] if region else []
    return shlex.join([*words, *options])


@dataclass(frozen=True, slots=True)
class Deployment:
    """A lesson whose cells were run in an account, and whose removal has not been verified since."""

    lesson: str
    account: str
    profile: str
    region: str
    person: str
    """The value of the owner tag."""

    @property
    def file(self) -> Path:
        """One file each, so that kernels and commands need no lock."""
        digest = hashlib.sha256(json.dumps(astuple(self)).encode()).hexdigest()[:12]
        return folder() / f"lesson-{self.lesson}-{digest}.json"

    def record(self) -> None:
        """Raises OSError."""
        self.file.parent.mkdir(parents=True, exist_ok=True)
        self.file.write_text(json.dumps(asdict(self)), encoding="utf-8")

    def reminder(self) -> str:
        command = teardown_command(self.lesson, self.profile, self.region)
        return (
            f"Lesson {self.lesson} was run with the profile {self.profile!r} in account {self.account}, "
            f"{self.region}, and may still be billed: run `{command}`. (If that profile or account is gone, "
            f"delete {self.file}.)"
        )


def deployments(lesson: str | None = None) -> list[Deployment]:
    """The records of one lesson, or of all."""
    recorded = []
    for file in sorted(folder().glob(f"lesson-{lesson or '*'}-*.json")):
        try:
            recorded.append(Deployment(**json.loads(file.read_text(encoding="utf-8"))))
        except (OSError, ValueError, TypeError):
            continue  # A record is written before anything is created, so a truncated one stands for nothing.
    return recorded
