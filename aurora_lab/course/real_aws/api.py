"""`lab.aws`: shows the price of a lesson's resources on real AWS, tags them, and removes them again.

The lab's environment holds dummy keys and the region's address, so that a lab command cannot reach an account. Real
AWS gets a separate session (see `session.py`), with the learner's keys and none of the lab's endpoints.
"""

import shlex
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import cached_property
from typing import Any

import boto3  # type: ignore[import-untyped]
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

from aurora_lab.common.home import RegionInfo
from aurora_lab.common.timeouts import StallTimeout
from aurora_lab.common.type_aliases import LineWriter
from aurora_lab.course.display.output import print_line
from aurora_lab.course.real_aws.backup_tags import enable_backup_tagging
from aurora_lab.course.real_aws.errors import RealAwsError, translate_aws_errors
from aurora_lab.course.real_aws.free_plan import adapt_to_free_plan, is_on_free_plan
from aurora_lab.course.real_aws.inventory import Inventory, format_nothing_left, scan_account
from aurora_lab.course.real_aws.ledger import (
    Deployment,
    format_reminders,
    format_teardown_command,
    load_deployments,
)
from aurora_lab.course.real_aws.owners import Owner, identify_owner
from aurora_lab.course.real_aws.permissions import (
    ACTIONS_BY_LESSON,
    AccessReport,
    Principal,
    check_access,
    common_actions,
    required_actions,
)
from aurora_lab.course.real_aws.plan import DEFAULT_BUDGET_DOLLARS, DEFAULT_EXPIRY_HOURS, LessonPlan
from aurora_lab.course.real_aws.preflight import PreflightFindings, check_default_vpc, permission_findings
from aurora_lab.course.real_aws.resources import (
    EXPIRES_KEY,
    LESSON_KEY,
    OWNER_KEY,
    TAG_KEY,
    TAG_VALUE,
    Resource,
    ResourceKey,
)
from aurora_lab.course.real_aws.session import (
    open_lab_session,
    rds_regions,
    session_profile,
    validate_keys_for_endpoint,
)
from aurora_lab.course.real_aws.teardown import (
    POLL_SECONDS,
    TEARDOWN_STALL_SECONDS,
    Teardown,
    end_with_teardown_command,
)
from aurora_lab.models.price_book import PriceBook, price_book
from aurora_lab.models.price_list import book_from_price_list

ENGINE = "aurora-postgresql"
LAB_POLL_SECONDS = 0.2
"""The polling interval for the lab's region, where operations take seconds instead of minutes."""
PRICING_SERVICE = "pricing"
PRICE_LIST_REGION = "us-east-1"
"""The Region whose Price List API is asked for the prices of all Regions."""
OTHER_REGION_CONFIG = Config(connect_timeout=5, read_timeout=20, retries={"total_max_attempts": 2})
"""Short timeouts, so that a Region that a firewall blocks doesn't hold up the others."""
SECRET_TIMEOUT_SECONDS = 600.0
SECRET_POLL_SECONDS = 5.0


@dataclass(frozen=True, slots=True)
class CallerIdentity:
    """The result of STS's GetCallerIdentity."""

    account: str
    arn: str


class RealAws:
    """An AWS account, as used by the optional cells (`lab.aws`) and by the command `aurora-lab aws`."""

    def __init__(
        self,
        session: boto3.Session,
        endpoint_url: str | None = None,
        hours: float = DEFAULT_EXPIRY_HOURS,
        budget: float = DEFAULT_BUDGET_DOLLARS,
        print_line: LineWriter = print_line,
        *,
        regions: Sequence[str] | None = None,
        is_profile_explicit: bool = True,
    ) -> None:
        """Raise RealAwsError if the session's keys must not be sent to the endpoint.

        If `endpoint_url` is given, requests go to the emulator at that URL, not to AWS. `regions` are the AWS Regions
        to search for resources; the default is all. If `is_profile_explicit` is false, the account is only the shell's
        default, and may not be the one that the user means.
        """
        validate_keys_for_endpoint(session, endpoint_url)
        self._session = session
        self._endpoint_url = endpoint_url
        self._hours = hours
        self._budget = budget
        self._print = print_line
        self._regions = regions
        self._is_profile_explicit = is_profile_explicit
        self._lesson: str | None = None
        self._expires = ""
        self._has_scanned = False
        self._preflight_enabled = True
        self._previewed_keys: set[ResourceKey] = set()
        """The keys of the resources that were last listed for the user to confirm their deletion."""

    @property
    def region(self) -> str:
        """The AWS Region in which the cells create resources."""
        return str(self._session.region_name)

    @cached_property
    def profile(self) -> str | None:
        """The profile that provides the keys, or None if they come from elsewhere."""
        return session_profile(self._session)

    def teardown_command(self, lesson: str | None = None, region: str | None = None) -> str:
        """Return the command that removes one lesson's resources (or all) from one Region (or all) of this account."""
        if self._on_lab:
            return format_teardown_command(lesson, None, None, "--on-lab")
        return format_teardown_command(lesson, self.profile, region)

    def teardown_command_for(self, resources: Sequence[Resource], lesson: str | None = None) -> str:
        """Return the teardown command that covers all of these resources."""
        regions = {resource.region for resource in resources}
        return self.teardown_command(lesson, regions.pop() if len(regions) == 1 else None)

    @property
    def name(self) -> str:
        """The name for the lesson's cluster. It is unique per person, since colleagues may share the account.

        Raise RealAwsError if no lesson has begun.
        """
        return self._cluster_name(self._current_lesson)

    @property
    def tags(self) -> list[dict[str, str]]:
        """The tags that a cell must put on every resource, so that it can be found and attributed to you.

        Raise RealAwsError if no lesson has begun.
        """
        tags = {
            TAG_KEY: TAG_VALUE,
            LESSON_KEY: self._current_lesson,
            EXPIRES_KEY: self._expires,
            OWNER_KEY: self._owner.tag,
        }
        return [{"Key": key, "Value": value} for key, value in tags.items()]

    @cached_property
    def rds(self) -> Any:
        """An RDS client for the account."""
        client = self._client("rds")
        enable_backup_tagging(client, self._on_lab)
        return client

    def client(self, service: str) -> Any:
        """Return a client for another service, such as `rds-data`."""
        return self._client(service)

    def adapt_plan(self, plan: LessonPlan) -> LessonPlan:
        """Return the plan adapted to this account's limits. Raise RealAwsError if that is impossible."""
        return adapt_to_free_plan(plan) if self.express else plan

    def begin(self, plan: LessonPlan) -> None:
        """Make the plan's lesson the current one, which `name` and `tags` refer to.

        Raise RealAwsError if the account's AWS plan or the budget doesn't allow it.
        """
        plan = self.adapt_plan(plan)
        plan.require_within_budget(self._hours, self._budget)
        self._lesson = plan.lesson
        self._expires = f"{datetime.now(UTC) + timedelta(hours=self._hours):%Y-%m-%dT%H:%M:%SZ}"

    def run_preflight(self, lesson: str | None = None) -> PreflightFindings:
        """Return the reasons why a lesson's cells would fail in this account. Create nothing. Raise RealAwsError.

        Without a lesson, problems that affect every lesson are errors, and the others are warnings.
        """
        with translate_aws_errors():
            # A cluster with express configuration is in no VPC.
            findings = (
                PreflightFindings()
                if self.express
                else check_default_vpc(self._client, self.region, self.profile)
            )
            if lesson is not None:
                actions = required_actions(lesson, express=self.express)
                return findings + permission_findings(
                    self._check_access(lesson, actions), actions, f"Lesson {lesson}"
                )
            actions = common_actions(express=self.express)
            findings += permission_findings(self._check_access("05", actions), actions, "Every lesson")
            for number, actions in ACTIONS_BY_LESSON.items():
                lesson_findings = permission_findings(
                    self._check_access(number, actions), actions, f"Lesson {number}"
                )
                findings += PreflightFindings(warnings=lesson_findings.errors)
        return findings

    def skip_preflight(self) -> None:
        """Run the cells without checking the VPC and permissions, since IAM's simulator can misjudge a policy."""
        self._preflight_enabled = False

    def prepare_account(self) -> None:
        """Check the account and record the deployment, before the current lesson creates anything.

        Raise RealAwsError if the check fails.
        """
        # Unset the lesson until the check passes. Without its tags, later cells can't create anything either.
        lesson = self._current_lesson
        self._lesson = None
        findings = self.run_preflight(lesson) if self._preflight_enabled else PreflightFindings()
        for warning in findings.warnings:
            self._print(warning)
        if findings.errors:
            raise RealAwsError(
                f"This cell was not run. {' '.join(findings.errors)} (If you know that it will work, call "
                "lab.aws.skip_preflight() and run the cell again.)"
            )
        self._lesson = lesson
        self._record_deployment(lesson)
        self._print(
            "To remove these resources, run the last cell of this part, or "
            f"`{self.teardown_command(lesson, self.region)}` in a terminal."
        )

    def describe_failure(self, error: BaseException) -> str:
        """Return a message that says which resources a failed cell may have left, and how to remove them."""
        # After an interrupt or a timeout, AWS may still carry out a request that it has not answered.
        got_response = isinstance(error, Exception) and not isinstance(error, BotoCoreError)
        if got_response and self._lesson is None:
            return (
                "The cell failed. No lesson has been started on AWS in this kernel: run the first cell of this part. "
                f"To remove resources left by an earlier run, use `{self.teardown_command(None, self.region)}`."
            )
        if got_response:
            with suppress(RealAwsError, BotoCoreError, ClientError):
                inventory = scan_account(
                    {self.region: self.rds}, self.region, self._owner, self._lesson, on_lab=self._on_lab
                )
                if not (inventory.is_incomplete or inventory.resources_to_delete(include_unowned=True)):
                    self._prune_deployments(inventory, self._lesson)
                    return (
                        f"The cell failed. Nothing of yours from lesson {self._lesson} is in {self.region}, so "
                        "nothing is billed for it."
                    )
        return (
            "The cell failed. What it created is still there, and still billed: run the last cell of this part, "
            f"or `{self.teardown_command(self._lesson, self.region)}` in a terminal."
        )

    def wait_for_secret(
        self, cluster: str, other_than: str = "", seconds: float = SECRET_TIMEOUT_SECONDS
    ) -> str:
        """Wait until a cluster's managed secret is active, and return its version. Raise RealAwsError.

        The status may still be `active` just after a rotation request, so pass the previous version as `other_than`.
        """
        timeout = StallTimeout(seconds)
        secrets = self._client("secretsmanager")
        while True:
            with translate_aws_errors():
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
            time.sleep(LAB_POLL_SECONDS if self._on_lab else SECRET_POLL_SECONDS)

    def describe_price(self, plan: LessonPlan) -> list[str]:
        """Return lines that list a plan's resources and their prices in this Region."""
        return plan.format_lines(self.region, self._hours, self.teardown_command(plan.lesson, self.region))

    def get_caller_identity(self) -> CallerIdentity:
        """Ask STS whose keys these are. Raise RealAwsError or CredentialsError."""
        with translate_aws_errors():
            identity = self._client("sts").get_caller_identity()
        return CallerIdentity(str(identity["Account"]), str(identity["Arn"]))

    def engine_version(self, engine: str = ENGINE) -> str:
        """Return the engine's current default version on AWS. Raise RealAwsError.

        It is looked up, because any hard-coded version would be retired one day.
        """
        with translate_aws_errors():
            versions = self.rds.describe_db_engine_versions(Engine=engine, DefaultOnly=True)[
                "DBEngineVersions"
            ]
        if not versions:
            raise RealAwsError(
                f"AWS has no default version of {engine} in {self.region}: choose another Region."
            )
        return str(versions[0]["EngineVersion"])

    def fetch_price_book(self) -> PriceBook:
        """Return this Region's current prices from the AWS Price List. Raise RealAwsError or PriceBookError."""
        with translate_aws_errors():
            client = self._client(PRICING_SERVICE)
            filters = [{"Type": "TERM_MATCH", "Field": "regionCode", "Value": self.region}]
            pages = client.get_paginator("get_products").paginate(ServiceCode="AmazonRDS", Filters=filters)
            products = [text for page in pages for text in page["PriceList"]]
        return book_from_price_list(products, self.region, price_book())

    @cached_property
    def is_free_plan(self) -> bool | None:
        """Whether the account is on AWS's free plan, or None if that can't be determined."""
        return False if self._on_lab else is_on_free_plan(self._client)

    def forget_plan(self) -> None:
        """Look up a free account's plan again when it is next needed, since it may have been upgraded."""
        if vars(self).get("is_free_plan"):
            del self.is_free_plan

    @property
    def express(self) -> bool:
        """Whether this account can create Aurora clusters only with express configuration."""
        return bool(self.is_free_plan)

    def take_inventory(self, lesson: str | None = None) -> Inventory:
        """Find the resources that one lesson (or any) has left in the account, by owner. Raise RealAwsError."""
        if len(self._rds_clients) > 1 and not self._has_scanned:
            self._print(
                f"Looking in {len(self._rds_clients)} Regions for resources that lessons have created …"
            )
        self._has_scanned = True
        with translate_aws_errors():
            return scan_account(
                self._rds_clients,
                self.region,
                self._owner,
                lesson,
                on_lab=self._on_lab,
                enabled_regions=self._enabled_regions,
            )

    def list_my_resources(self, lesson: str | None = None) -> list[Resource]:
        """Return your remaining resources from one lesson, or from all. Raise RealAwsError."""
        inventory = self.take_inventory(lesson)
        inventory.require_complete()
        return list(inventory.mine)

    def remove_everything(
        self,
        lesson: str | None = None,
        seconds: float = TEARDOWN_STALL_SECONDS,
        *,
        yes: bool = False,
        unnamed: bool = False,
    ) -> None:
        """List your resources and their costs. When called again, or with `yes`, delete them. Raise RealAwsError.

        Other people's resources are kept. So are those without an owner tag, unless `unnamed` is set. It is safe to
        call this again after any failure, even from another kernel.
        """
        with end_with_teardown_command(lesson, self.profile, on_lab=self._on_lab, unnamed=unnamed):
            inventory = self.take_inventory(lesson)
            keys = {resource.key for resource in inventory.resources_to_delete(unnamed)}
            if yes or keys <= self._previewed_keys:
                self._previewed_keys = set()
                self.remove_resources(inventory, unnamed, lesson, seconds)
                return
        self._previewed_keys = keys
        for line in (*inventory.format_lines(), *self.unowned_resource_hints(inventory, unnamed, lesson)):
            self._print(line)
        scope = "your resources and those without an owner" if unnamed else "your resources"
        self._print(
            f"Nothing has been deleted yet, and billing continues. Run this cell again to delete {scope}."
        )

    def remove_resources(
        self,
        inventory: Inventory,
        unnamed: bool = False,
        lesson: str | None = None,
        seconds: float = TEARDOWN_STALL_SECONDS,
    ) -> None:
        """Delete your resources in the inventory, wait until they are gone, and report what is left.

        Raise RealAwsError if something remains.
        """
        if to_delete := inventory.resources_to_delete(unnamed):
            poll_seconds = LAB_POLL_SECONDS if self._on_lab else POLL_SECONDS
            Teardown(self._rds_clients, self._print, poll_seconds, self._on_lab).delete_resources(
                to_delete, seconds
            )
            inventory = self.take_inventory(lesson)
        for line in inventory.format_lines():
            self._print(line)
        outstanding = self._prune_deployments(inventory, lesson)
        inventory.require_complete()
        if inventory.mine:
            raise RealAwsError("These resources were created during the teardown, and are still billed.")
        if outstanding:
            removed = (
                [f"Removed from {self._account_label}, but resources may remain elsewhere."]
                if to_delete
                else []
            )
            raise RealAwsError("\n".join([*removed, *format_reminders(lesson)]))
        other_profiles = [name for name in self._session.available_profiles if name != self.profile]
        if other_profiles and not (to_delete or self._on_lab or self._is_profile_explicit):
            # Suggest the other profiles. The cells always name a profile, but there is no record of it here if they
            # ran on another computer.
            command = format_teardown_command(
                lesson, other_profiles[0] if len(other_profiles) == 1 else "PROFILE", None
            )
            self._print(
                f"Nothing was removed: only {self._account_label} was searched. If the cells used another profile "
                f"({', '.join(map(shlex.quote, sorted(other_profiles)))}), run `{command}`."
            )
        else:
            self._print(format_nothing_left(inventory, lesson, "" if self._on_lab else self._account_label))
        for hint in self.unowned_resource_hints(inventory, unnamed, lesson):
            self._print(hint)

    def unowned_resource_hints(
        self, inventory: Inventory, unnamed: bool, lesson: str | None = None
    ) -> list[str]:
        """Return instructions for removing resources without an owner tag, if there are any."""
        if unnamed or not inventory.unowned:
            return []
        command = self.teardown_command_for(inventory.resources_to_delete(include_unowned=True), lesson)
        return [
            "Resources without an owner are kept. To delete them too, run remove_everything(unnamed=True) in a "
            f"notebook, or `{command} --unnamed` in a terminal."
        ]

    def deployment_reminders(self, inventory: Inventory, lesson: str | None = None) -> list[str]:
        """Return a reminder for each deployment from this computer that the inventory omits. Raise RealAwsError."""
        listed = {(resource.region, resource.owner) for resource in inventory.mine}
        return [
            deployment.format_reminder()
            for deployment in self._prune_deployments(inventory, lesson)
            if (deployment.region, deployment.person) not in listed
        ]

    def _record_deployment(self, lesson: str) -> None:
        if self.profile is None:
            return
        try:
            Deployment(lesson, self._caller.account, self.profile, self.region, self._owner.tag).save()
        except OSError as error:
            self._print(
                f"The lab can't record which profile you use ({error}): save the following command, so that you "
                "can remove the resources later."
            )

    def _prune_deployments(self, inventory: Inventory, lesson: str | None) -> list[Deployment]:
        """Delete the records of deployments that the inventory shows to be gone, and return the others."""
        resources = (*inventory.mine, *inventory.others, *inventory.unowned)
        present = {(resource.region, resource.owner, resource.tags.get(LESSON_KEY)) for resource in resources}
        outstanding = []
        for deployment in () if self._on_lab else load_deployments(lesson):
            was_searched = (
                deployment.account == self._caller.account and deployment.region in inventory.regions
            )
            if was_searched and (deployment.region, deployment.person, deployment.lesson) not in present:
                with suppress(OSError):
                    deployment.file.unlink()
            else:
                outstanding.append(deployment)
        return outstanding

    def _check_access(self, lesson: str, actions: Sequence[str]) -> AccessReport:
        if self._on_lab:
            return AccessReport()  # The lab enforces no IAM policies.
        principal = Principal(self._caller.arn, self._caller.account, self.region)
        tags = {TAG_KEY: TAG_VALUE, LESSON_KEY: lesson, OWNER_KEY: self._owner.tag}
        return check_access(self._client, principal, actions, self._cluster_name(lesson), tags)

    def _cluster_name(self, lesson: str) -> str:
        return f"{TAG_VALUE}-{lesson}-{self._owner.name_suffix}"

    @property
    def _account_label(self) -> str:
        profile = f" (profile {self.profile!r})" if self.profile else ""
        return f"account {self._caller.account}{profile}"

    @cached_property
    def _caller(self) -> CallerIdentity:
        return self.get_caller_identity()

    @property
    def _current_lesson(self) -> str:
        """The lesson whose price has been shown. Raise RealAwsError if there is none."""
        if self._lesson is None:
            raise RealAwsError(
                "Nothing is created on AWS before you have seen its price: run the first cell of the lesson's "
                "AWS section."
            )
        return self._lesson

    @cached_property
    def _owner(self) -> Owner:
        return identify_owner(self._caller.arn, (deployment.person for deployment in load_deployments()))

    @property
    def _on_lab(self) -> bool:
        return self._endpoint_url is not None

    @cached_property
    def _rds_clients(self) -> dict[str, Any]:
        """An RDS client for each Region that may have resources, starting with the session's Region."""
        names = self._regions
        if names is None:
            names = () if self._on_lab else rds_regions(self._session)
        other_regions = [name for name in names if name != self.region]
        return {self.region: self.rds} | {name: self._client("rds", name) for name in other_regions}

    def _enabled_regions(self) -> list[str]:
        """Return the Regions that the account has enabled, or none if the request fails."""
        try:
            regions = self._client("ec2").describe_regions()["Regions"]
        except BotoCoreError, ClientError:
            return []
        return [str(region["RegionName"]) for region in regions]

    def _client(self, service: str, region: str | None = None) -> Any:
        with translate_aws_errors():
            region = PRICE_LIST_REGION if service == PRICING_SERVICE else region
            config = OTHER_REGION_CONFIG if region else None
            return self._session.client(
                service, region_name=region, endpoint_url=self._endpoint_url, config=config
            )


def emulated_account(info: RegionInfo, **settings: Any) -> RealAws:
    """Return a RealAws that uses the lab's region instead of AWS. It makes the same calls, and nothing is billed."""
    return RealAws(open_lab_session(info), info.url, **settings)
