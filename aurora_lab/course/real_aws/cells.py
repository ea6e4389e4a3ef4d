"""Optional cells on a real AWS account: off until asked for, the price said first, all that is made removed again.

The lab's environment holds dummy keys and the region's address, so that a lab command cannot reach an
account. A real session is one of its own (`real_account`): the learner's keys, no endpoint of the lab.
"""

from __future__ import annotations

import shlex
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import cached_property
from typing import Any

import boto3  # type: ignore[import-untyped]
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

from aurora_lab.course.real_aws.account import Looked, look, nothing_left, tag_backups
from aurora_lab.course.real_aws.free_plan import WHAT_IT_MEANS, fitting, on_free_plan, refused
from aurora_lab.course.real_aws.ledger import Deployment, deployments, teardown_command
from aurora_lab.course.real_aws.permissions import (
    BY_LESSON,
    COMMON,
    Access,
    Principal,
    check_access,
    required,
)
from aurora_lab.course.real_aws.plan import BUDGET, HOURS, Plan, read_plan
from aurora_lab.course.real_aws.preflight import Findings, check_network, permission_findings
from aurora_lab.course.real_aws.removal import PAUSE_SECONDS, SECONDS, Removal
from aurora_lab.course.real_aws.session import (
    RealAwsError,
    guard,
    in_one_sentence,
    lab_session,
    profile_of,
    rds_regions,
)
from aurora_lab.course.real_aws.things import (
    EXPIRES_KEY,
    LESSON_KEY,
    PERSON_KEY,
    TAG_KEY,
    TAG_VALUE,
    Person,
    Thing,
    person,
)
from aurora_lab.emulator.controlplane.home import RegionInfo
from aurora_lab.emulator.runtime.timeouts import StallTimeout
from aurora_lab.models.price_book import PriceBook, book_from_price_list, price_book

ENGINE = "aurora-postgresql"
LAB_PAUSE_SECONDS = 0.2
"""Between two looks at the lab's region, which takes no minutes."""
PRICING = "pricing"
PRICE_LIST_REGION = "us-east-1"
"""Where the prices of every Region are asked for."""
ELSEWHERE = Config(connect_timeout=5, read_timeout=20, retries={"total_max_attempts": 2})
"""For the account's other Regions: one that a firewall hides must not hold up the rest."""
SECRET_SECONDS = 600.0
SECRET_POLL_SECONDS = 5.0
ASK = 'lab.use_real_aws("PROFILE"), with a profile of your own'


def to_stdout(sentence: str) -> None:
    """Say something in the cell's output."""
    sys.stdout.write(f"{sentence}\n")


def to_stdout_again(sentence: str) -> None:
    """Say it in place of the last line, which had no end. An empty `to_stdout` ends it."""
    sys.stdout.write(f"\r{sentence}")
    sys.stdout.flush()


@dataclass(frozen=True, slots=True)
class Caller:
    """Whose account is used."""

    account: str
    arn: str


class RealAws:
    """What the optional cells use, as `lab.aws`, and the command `aurora-lab aws`."""

    def __init__(
        self,
        session: boto3.Session,
        endpoint_url: str | None = None,
        hours: float = HOURS,
        budget: float = BUDGET,
        say: Callable[[str], None] = to_stdout,
        *,
        regions: Sequence[str] | None = None,
        named_profile: bool = True,
    ) -> None:
        """`endpoint_url` is the lab's region in the place of AWS; `regions` are those in which to look for what was
        made, otherwise all that AWS has. Without `named_profile` the account is only the shell's default, and may
        not be the one that the user means. Raises RealAwsError."""
        guard(session, endpoint_url)
        self._session = session
        self._endpoint_url = endpoint_url
        self._hours = hours
        self._budget = budget
        self._say = say
        self._regions = regions
        self._named_profile = named_profile
        self._lesson: str | None = None
        self._expires = ""
        self._looked = False
        self._preflight = True
        self._shown: set[tuple[str, str, str]] = set()
        """The things that somebody has been told would be deleted."""

    @property
    def region(self) -> str:
        """The Region's name."""
        return str(self._session.region_name)

    @cached_property
    def profile(self) -> str | None:
        """The profile whose keys are used; None for keys from elsewhere."""
        return profile_of(self._session)

    def teardown_command(self, lesson: str | None = None, region: str | None = None) -> str:
        """The command that removes a lesson, or all, from this account: in one Region, or in all."""
        if self._on_lab:
            return teardown_command(lesson, None, None, "--on-lab")
        return teardown_command(lesson, self.profile, region)

    def teardown_command_for(self, things: Sequence[Thing], lesson: str | None = None) -> str:
        """The command that finds all of these things."""
        regions = {thing.region for thing in things}
        return self.teardown_command(lesson, regions.pop() if len(regions) == 1 else None)

    @property
    def name(self) -> str:
        """What to call the lesson's cluster: colleagues who do the same lesson in this account have other names.

        Raises RealAwsError.
        """
        return self._name(self._begun)

    @property
    def tags(self) -> list[dict[str, str]]:
        """For every resource that a cell makes: by them it is found again, and known as yours. Raises RealAwsError."""
        tags = {
            TAG_KEY: TAG_VALUE,
            LESSON_KEY: self._begun,
            EXPIRES_KEY: self._expires,
            PERSON_KEY: self._person.tag,
        }
        return [{"Key": key, "Value": value} for key, value in tags.items()]

    @cached_property
    def rds(self) -> Any:
        """An RDS client that talks to AWS."""
        client = self._client("rds")
        tag_backups(client, self._on_lab)
        return client

    def client(self, service: str) -> Any:
        """A client of another service that talks to AWS, such as `rds-data`."""
        return self._client(service)

    def allowed(self, plan: Plan) -> Plan:
        """The plan as this account can carry it out. Raises RealAwsError where it cannot."""
        return fitting(plan) if self.express else plan

    def begin(self, plan: Plan) -> None:
        """From now on `tags` are those of this lesson. Raises RealAwsError where the account's plan or the budget
        does not allow it."""
        plan = self.allowed(plan)
        plan.check_budget(self._hours, self._budget)
        self._lesson = plan.lesson
        self._expires = f"{datetime.now(UTC) + timedelta(hours=self._hours):%Y-%m-%dT%H:%M:%SZ}"

    def preflight(self, lesson: str | None = None) -> Findings:
        """Why the cells of a lesson would fail in this account. Creates nothing. Raises RealAwsError.

        Without a lesson, errors are what stops all of them, and what only some need is a warning.
        """
        with in_one_sentence():
            # A cluster with express configuration is in no VPC.
            findings = Findings() if self.express else check_network(self._client, self.region, self.profile)
            if lesson is not None:
                actions = required(lesson)
                return findings + permission_findings(
                    self._access(lesson, actions), actions, f"Lesson {lesson}"
                )
            findings += permission_findings(self._access("05", COMMON), COMMON, "Every lesson")
            for number, actions in BY_LESSON.items():
                some = permission_findings(self._access(number, actions), actions, f"Lesson {number}")
                findings += Findings(warnings=some.errors)
        return findings

    def skip_preflight(self) -> None:
        """Run the cells without checking VPC and permissions: IAM's simulator can be wrong about a policy."""
        self._preflight = False

    def prepare(self) -> None:
        """Before the lesson that was begun creates something: check the account, and record it for the teardown.

        Raises RealAwsError.
        """
        # Until the account has passed, there are no tags, so the following cells can't create anything either.
        lesson, self._lesson = self._begun, None
        findings = self.preflight(lesson) if self._preflight else Findings()
        for warning in findings.warnings:
            self._say(warning)
        if findings.errors:
            raise RealAwsError(
                f"This cell was not run. {' '.join(findings.errors)} (If you know that it will work, call "
                "lab.aws.skip_preflight() and run the cell again.)"
            )
        self._lesson = lesson
        self._record(lesson)
        self._say(
            "To remove it, run the last cell of this part, or "
            f"`{self.teardown_command(lesson, self.region)}` in a terminal."
        )

    def after_failure(self, error: BaseException) -> str:
        """What a failed cell has left, and how to remove it."""
        # After an interrupt or a timeout, AWS may still carry out a request that it has not answered.
        answered = isinstance(error, Exception) and not isinstance(error, BotoCoreError)
        if answered and self._lesson is None:
            return (
                "The cell failed. No lesson has been started on AWS in this kernel: run the first cell of this part. "
                f"What an earlier run has left is removed by `{self.teardown_command(None, self.region)}`."
            )
        if answered:
            with suppress(RealAwsError, BotoCoreError, ClientError):
                looked = look(
                    {self.region: self.rds}, self.region, self._person, self._lesson, on_lab=self._on_lab
                )
                if not (looked.blind or looked.going(unnamed=True)):
                    self._outstanding(looked, self._lesson)
                    return (
                        f"The cell failed. Nothing of yours from lesson {self._lesson} is in {self.region}, so "
                        "nothing is billed for it."
                    )
        return (
            "The cell failed. What it created is still there, and still billed: run the last cell of this part, "
            f"or `{self.teardown_command(self._lesson, self.region)}` in a terminal."
        )

    def wait_for_secret(self, cluster: str, other_than: str = "", seconds: float = SECRET_SECONDS) -> str:
        """Wait until a cluster's managed secret is active, and return its version. Raises RealAwsError.

        Just after a rotation was requested, the status may still be `active`: pass the former version as `other_than`.
        """
        timeout = StallTimeout(seconds)
        secrets = self._client("secretsmanager")
        while True:
            with in_one_sentence():
                (described,) = self.rds.describe_db_clusters(DBClusterIdentifier=cluster)["DBClusters"]
                if "MasterUserSecret" not in described:
                    raise RealAwsError(f"The cluster {cluster} has no managed master password.")
                secret = described["MasterUserSecret"]
                if (status := secret["SecretStatus"]) == "active":
                    version = str(secrets.get_secret_value(SecretId=secret["SecretArn"])["VersionId"])
                    if version != other_than:
                        return version
            if status == "impaired":
                raise RealAwsError(
                    f"The secret of {cluster} is impaired: RDS has lost access to it or to its KMS key, and can't "
                    "rotate it."
                )
            if timeout.expired():
                state = "has no new version" if status == "active" else f"is still {status}"
                raise RealAwsError(
                    f"After {seconds:g} s the secret of {cluster} {state}: run the cell again."
                )
            time.sleep(LAB_PAUSE_SECONDS if self._on_lab else SECRET_POLL_SECONDS)

    def price(self, plan: Plan) -> list[str]:
        """What a plan makes and costs here, a line each."""
        return plan.sentences(self.region, self._hours)

    def caller(self) -> Caller:
        """Whose keys these are, as STS says. Raises RealAwsError, CredentialsError."""
        with in_one_sentence():
            found = self._client("sts").get_caller_identity()
        return Caller(str(found["Account"]), str(found["Arn"]))

    def engine_version(self, engine: str = ENGINE) -> str:
        """The version that AWS takes by default now. Looked up: a version that is written down is retired one day.

        Raises RealAwsError.
        """
        with in_one_sentence():
            found = self.rds.describe_db_engine_versions(Engine=engine, DefaultOnly=True)["DBEngineVersions"]
        if not found:
            raise RealAwsError(
                f"AWS has no default version of {engine} in {self.region}: take another Region."
            )
        return str(found[0]["EngineVersion"])

    def prices(self) -> PriceBook:
        """Today's prices of this Region, as the AWS Price List says them. Raises RealAwsError, PriceBookError."""
        with in_one_sentence():
            client = self._client(PRICING)
            filters = [{"Type": "TERM_MATCH", "Field": "regionCode", "Value": self.region}]
            pages = client.get_paginator("get_products").paginate(ServiceCode="AmazonRDS", Filters=filters)
            products = [text for page in pages for text in page["PriceList"]]
        return book_from_price_list(products, self.region, price_book())

    @cached_property
    def free_plan(self) -> bool | None:
        """Whether the account is on AWS's free plan; None where AWS does not tell."""
        return False if self._on_lab else on_free_plan(self._client)

    @property
    def express(self) -> bool:
        """Whether an Aurora cluster can be made here with express configuration only."""
        return bool(self.free_plan)

    def look(self, lesson: str | None = None) -> Looked:
        """What lessons (or one of them) have left in the account, and whose it is. Raises RealAwsError."""
        if len(self._clients) > 1 and not self._looked:
            self._say(f"Looking in {len(self._clients)} Regions for what lessons have made …")
        self._looked = True
        with in_one_sentence():
            return look(
                self._clients,
                self.region,
                self._person,
                lesson,
                on_lab=self._on_lab,
                switched_on=self._switched_on,
            )

    def leftovers(self, lesson: str | None = None) -> list[Thing]:
        """What you have made in a lesson or in all, and what is still there. Raises RealAwsError."""
        looked = self.look(lesson)
        looked.check()
        return list(looked.mine)

    def remove_everything(
        self, lesson: str | None = None, seconds: float = SECONDS, *, yes: bool = False, unnamed: bool = False
    ) -> None:
        """Show what you have made and what it costs; called again, or with `yes`, delete it. Raises RealAwsError.

        What other people have made stays. So does what carries nobody's name, unless `unnamed` is set. May be run
        again after any failure, also in another kernel.
        """
        looked = self.look(lesson)
        going = looked.going(unnamed)
        keys = {thing.key for thing in going}
        if yes or keys <= self._shown:
            self._shown = set()
            self.remove(looked, unnamed, lesson, seconds)
            return
        self._shown = keys
        for sentence in (*looked.sentences(), *self.hints(looked, unnamed, lesson)):
            self._say(sentence)
        which = "what is yours and what has nobody's name on it" if unnamed else "what is yours"
        self._say(
            f"Nothing has been deleted yet, and it is still billed. Run this cell again to delete {which}."
        )

    def remove(
        self, looked: Looked, unnamed: bool = False, lesson: str | None = None, seconds: float = SECONDS
    ) -> None:
        """Delete what was found of yours, wait until it is gone, look again, and say what is left.

        Raises RealAwsError.
        """
        if going := looked.going(unnamed):
            pause = LAB_PAUSE_SECONDS if self._on_lab else PAUSE_SECONDS
            Removal(self._clients, self._say, pause, self._on_lab).remove(going, seconds)
            looked = self.look(lesson)
        for sentence in (*looked.sentences(), *self.hints(looked, unnamed, lesson)):
            self._say(sentence)
        looked.check()
        if looked.mine:
            return
        if elsewhere := self._outstanding(looked, lesson):
            done = f"Removed from {self._title}, but there is more. " if going else ""
            raise RealAwsError(done + " ".join(deployment.reminder() for deployment in elsewhere))
        others = [name for name in self._session.available_profiles if name != self.profile]
        if others and not (going or self._on_lab or self._named_profile):
            # The cells always name a profile, and may have run on another computer or with an earlier release.
            command = teardown_command(lesson, others[0] if len(others) == 1 else "PROFILE", None)
            self._say(
                f"Nothing was removed: only {self._title} was searched. If the cells used another profile "
                f"({', '.join(map(shlex.quote, sorted(others)))}), run `{command}`."
            )
        else:
            self._say(nothing_left(looked, lesson, "" if self._on_lab else self._title))

    def hints(self, looked: Looked, unnamed: bool, lesson: str | None = None) -> list[str]:
        """How to remove what has nobody's name on it, if there is any."""
        return looked.hints(unnamed, self.teardown_command_for(looked.going(unnamed=True), lesson))

    def reminders(self, looked: Looked, lesson: str | None = None) -> list[str]:
        """Where else lessons were run from this computer, besides what was found. Raises RealAwsError."""
        shown = {(thing.region, thing.person) for thing in looked.mine}
        return [
            deployment.reminder()
            for deployment in self._outstanding(looked, lesson)
            if (deployment.region, deployment.person) not in shown
        ]

    def _record(self, lesson: str) -> None:
        if self.profile is None:
            return
        try:
            Deployment(lesson, self._caller.account, self.profile, self.region, self._person.tag).record()
        except OSError as error:
            self._say(f"The lab can't record which profile you use ({error}): keep the following command.")

    def _outstanding(self, looked: Looked, lesson: str | None) -> list[Deployment]:
        """The recorded deployments that `looked` doesn't show to be gone. The records of the others are deleted."""
        things = (*looked.mine, *looked.others, *looked.unnamed)
        present = {(thing.region, thing.person, thing.tags.get(LESSON_KEY)) for thing in things}
        outstanding = []
        for each in () if self._on_lab else deployments(lesson):
            searched = each.account == self._caller.account and each.region in looked.regions
            if searched and not looked.blind and (each.region, each.person, each.lesson) not in present:
                with suppress(OSError):
                    each.file.unlink()
            else:
                outstanding.append(each)
        return outstanding

    def _access(self, lesson: str, actions: Sequence[str]) -> Access:
        if self._on_lab:
            return Access()  # The lab enforces no IAM policies.
        principal = Principal(self._caller.arn, self._caller.account, self.region)
        tags = {TAG_KEY: TAG_VALUE, LESSON_KEY: lesson, PERSON_KEY: self._person.tag}
        return check_access(self._client, principal, actions, self._name(lesson), tags)

    def _name(self, lesson: str) -> str:
        return f"{TAG_VALUE}-{lesson}-{self._person.short}"

    @property
    def _title(self) -> str:
        profile = f" (profile {self.profile!r})" if self.profile else ""
        return f"account {self._caller.account}{profile}"

    @cached_property
    def _caller(self) -> Caller:
        return self.caller()

    @property
    def _begun(self) -> str:
        """The lesson whose price was said. Raises RealAwsError."""
        if self._lesson is None:
            raise RealAwsError(
                "Nothing is created on AWS before you have seen its price: run the first cell of the part on AWS."
            )
        return self._lesson

    @cached_property
    def _person(self) -> Person:
        return person(self._caller.arn)

    @property
    def _on_lab(self) -> bool:
        return self._endpoint_url is not None

    @cached_property
    def _clients(self) -> dict[str, Any]:
        """For RDS in each Region where something may have been made; the account's own comes first."""
        names = self._regions
        if names is None:
            names = () if self._on_lab else rds_regions(self._session)
        others = [name for name in names if name != self.region]
        return {self.region: self.rds} | {name: self._client("rds", name) for name in others}

    def _switched_on(self) -> list[str]:
        """The Regions that somebody had to switch on; none where one may not ask."""
        wanted = [{"Name": "opt-in-status", "Values": ["opted-in"]}]
        try:
            found = self._client("ec2").describe_regions(Filters=wanted)["Regions"]
        except (BotoCoreError, ClientError):
            return []
        return [str(region["RegionName"]) for region in found]

    def _client(self, service: str, region: str | None = None) -> Any:
        with in_one_sentence():
            region = PRICE_LIST_REGION if service == PRICING else region
            config = ELSEWHERE if region else None
            return self._session.client(
                service, region_name=region, endpoint_url=self._endpoint_url, config=config
            )


def in_place_of_aws(info: RegionInfo, **settings: Any) -> RealAws:
    """The lab's own region in the place of AWS: the same calls, and nothing is billed."""
    return RealAws(lab_session(info), info.url, **settings)


class RealAwsCells:
    """The `%%real_aws` cell magic: nothing happens until `lab.use_real_aws` was called in this kernel."""

    def __init__(self, run: Callable[[str], None], say: Callable[[str], None]) -> None:
        self._run = run
        self._say = say
        self._aws: RealAws | None = None
        self._plan: Plan | None = None
        """The plan of the last cell that had one."""

    @property
    def aws(self) -> RealAws:
        """The account that was allowed. Raises RealAwsError."""
        if self._aws is None:
            raise RealAwsError(f"This needs a real AWS account: ask for it with {ASK}.")
        return self._aws

    def allow(self, aws: RealAws) -> None:
        """From now on such cells run, with this account."""
        self._aws = aws

    def cell(self, line: str, source: str) -> None:
        """Run a cell, or say why it does not run. `line` is what it makes, as `read_plan` reads it, or nothing.

        Raises RealAwsError, also where the cell raises something: the notebook has shown that by then.
        """
        plan = read_plan(line) if line.strip() else None
        if self._aws is None:
            price = "" if plan is None else f" and cost {plan.summary}"
            self._say(f"Skipped: this cell would use a real AWS account{price}. It runs after {ASK}.")
            return
        if plan is not None:
            for sentence in self._aws.price(self._aws.allowed(plan)):
                self._say(sentence)
            self._aws.begin(plan)
            self._aws.prepare()
            self._plan = plan
        try:
            self._run(source)
        except BaseException as error:  # also where the learner has stopped it
            if refused(error) and self._plan is not None and not self._aws.express:
                self._aws.free_plan = True
                fitting(self._plan)
                raise RealAwsError(f"{WHAT_IT_MEANS} Run this cell again: it then asks for one.") from error
            raise RealAwsError(self._aws.after_failure(error)) from error
