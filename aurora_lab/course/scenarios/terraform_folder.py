"""Checks that a Terraform folder belongs to the lesson, which overwrites its files and destroys its state."""

from pathlib import Path

from aurora_lab.course.display.output import WithoutTraceback
from aurora_lab.course.learner_files import is_lab_file

MARKER_FILE = ".aurora-lab-lesson"
TERRAFORM_FILES = ("*.tf", "*.tf.json", "*.tofu", "*.tfstate", "tfplan")
UNMARKED_MAIN_TF = b"""
terraform { required_providers { aws = { source = "hashicorp/aws", version = "6.46.0" } } }
provider "aws" { default_tags { tags = { ManagedBy = "terraform" } } }
"""
"""A folder with this `main.tf` is the lesson's, even without the marker."""


class ForeignFolderError(WithoutTraceback, Exception):
    heading = "Stop here"


def claim_folder(folder: Path) -> None:
    """Create the folder, and mark it as the lesson's. Raise ForeignFolderError if it has a learner's configuration."""
    is_lessons = (folder / MARKER_FILE).is_file() or is_lab_file(
        folder / "main.tf", lambda content: content.split() == UNMARKED_MAIN_TF.split()
    )
    names = sorted(path.name for pattern in TERRAFORM_FILES for path in folder.glob(pattern))
    if names and not is_lessons:
        raise ForeignFolderError(
            f"{folder.absolute()} has files that this lesson didn't write: {', '.join(names)}. The next cells would "
            "overwrite them, and destroy what they manage. Rename that folder, and run this cell again."
        )
    folder.mkdir(exist_ok=True)
    (folder / MARKER_FILE).touch()
