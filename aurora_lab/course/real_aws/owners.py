"""Derives the owner tag for AWS resources from the caller's ARN."""

import getpass
import hashlib
import platform
import re
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final

MAX_TAG_VALUE_CHARS: Final = 256
"""The limit that the RDS API reference gives for the type Tag."""
INVALID_TAG_CHARS: Final = re.compile(r"[^A-Za-z0-9_.:/=+\-@ ]")
"""Tags allow fewer characters than IAM user names and paths do: no commas, for example."""
IDENTITY_CENTER_PREFIX: Final = "AWSReservedSSO_"
"""The prefix of IAM Identity Center's roles, whose sessions are named after their users."""

_ASSUMED_ROLE_PATTERN = re.compile(
    r"(?P<role>arn:[^:]+:sts::\d+:assumed-role/(?P<name>[^/]+))/(?P<session>.+)"
)


@dataclass(frozen=True, slots=True)
class Owner:
    """A person who uses an account."""

    tag: str
    """The value of the owner tag, which is stable and unique."""
    role_prefix: str = ""
    """The prefix that the tags of all users of the same role share, or "" if the ARN identifies a person."""
    recorded_tags: tuple[str, ...] = ()
    """The tags that this person has used on this computer, whose name may have changed since."""

    def owns(self, tag: str) -> bool:
        return tag == self.tag or tag in self.recorded_tags

    @property
    def name_suffix(self) -> str:
        """A short hash for the names of this person's resources."""
        return _short_hash(self.tag)

    def is_ambiguous_tag(self, tag: str) -> bool:
        """Return whether an owner tag is empty, or identifies no more than the role that this person shares."""
        return not tag or bool(self.role_prefix and tag.startswith(self.role_prefix) and not self.owns(tag))


def identify_owner(arn: str, recorded_tags: Iterable[str] = ()) -> Owner:
    """Return the owner for a caller's ARN.

    An assumed role's session name is ignored, because programs generate a new one each time. The exception is a name
    that identifies a person: IAM Identity Center uses the user name, and corporate sign-ins use an email address.
    Otherwise, colleagues who share a role are distinguished by their computers. A Mac takes its name from the network,
    so a tag in `recorded_tags`, which come from this computer's ledger, takes precedence.
    """
    match = _ASSUMED_ROLE_PATTERN.fullmatch(arn)
    if match and not (match["name"].startswith(IDENTITY_CENTER_PREFIX) or "@" in match["session"]):
        role_prefix = f"{_to_tag_value(match['role'])}="
        tags = [tag for tag in recorded_tags if tag.startswith(role_prefix)]
        tags.append(f"{role_prefix}{_short_hash(user_at_host())}")
        return Owner(tags[0], role_prefix, tuple(tags))
    return Owner(_to_tag_value(arn))


def user_at_host() -> str:
    """Return `user@host`. The domain is dropped, because it changes with the network."""
    try:
        user = getpass.getuser()
    except KeyError, OSError:  # a container may run with a UID that has no passwd entry
        user = ""
    return f"{user}@{platform.node().partition('.')[0]}"


def _to_tag_value(arn: str) -> str:
    """Return the ARN as a valid tag value. If it had to be altered, append a hash to keep it unique."""
    sanitized = INVALID_TAG_CHARS.sub("_", arn)
    return (
        arn
        if sanitized == arn and len(arn) <= MAX_TAG_VALUE_CHARS
        else f"{sanitized[: MAX_TAG_VALUE_CHARS - 7]}={_short_hash(arn)}"
    )


def _short_hash(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:6]
