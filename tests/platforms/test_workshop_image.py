"""Tests that the workshop image works offline, with everything that lessons would download."""

import json
import shutil
from collections.abc import Iterator

import pytest

from support import ROOT
from support.commands import run_command
from support.course.lesson_sources import GRADING_TEST_TIMEOUT_SECONDS
from support.course.planted_secrets import MARKER, copy_with_secrets
from support.live.debian_image import ensure_base_image

IMAGE = "aurora-lab/workshop-of-tests"
POSTGIS = """
aurora-lab start --runtime embedded >&2
eval "$(aurora-lab env --shell bash)"
export PGPASSWORD=correct-horse-9
for major in 17 18; do
    aws rds create-db-cluster --db-cluster-identifier map$major --engine aurora-postgresql --engine-version $major \
        --master-username teacher --master-user-password $PGPASSWORD >&2
    aws rds create-db-instance --db-instance-identifier map$major-1 --db-cluster-identifier map$major \
        --engine aurora-postgresql --db-instance-class db.r6g.large >&2
    aws rds wait db-instance-available --db-instance-identifier map$major-1
    aurora-lab psql map$major -- -qAt -c "CREATE EXTENSION postgis" \
        -c "SELECT ST_Distance(ST_Point(0, 0), ST_Point(3, 4))"
done
"""
TERRAFORM = """
aurora-lab start --runtime embedded >&2
eval "$(aurora-lab env --shell bash)"
cat > main.tf <<END
resource "aws_rds_cluster_parameter_group" "offline" {
  name   = "offline"
  family = "aurora-postgresql17"
}
END
tofu init >&2
tofu apply -auto-approve >&2
aws rds describe-db-cluster-parameter-groups --db-cluster-parameter-group-name offline \
    --query "DBClusterParameterGroups[0].Description" --output text
"""

pytestmark = [pytest.mark.containers, pytest.mark.timeout(GRADING_TEST_TIMEOUT_SECONDS)]


@pytest.fixture(scope="module", autouse=True)
def image(container_skip_reason: str | None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    if container_skip_reason:
        pytest.skip(f"containers cannot run here: {container_skip_reason}")
    if shutil.which("dpkg-query") is None:
        pytest.skip("dpkg is not installed, and the base image is made of Debian's packages")
    options = [
        "--build-arg",
        f"BASE={ensure_base_image()}",
        "--tag",
        IMAGE,
        "--file",
        "docker/workshop/Dockerfile",
    ]
    clone = copy_with_secrets(tmp_path_factory.mktemp("clone"))
    built = run_command(["docker", "build", *options, "."], cwd=clone, timeout=2000)
    assert built.returncode == 0, (built.stdout + built.stderr)[-5000:]
    yield
    run_command(["docker", "rmi", "--no-prune", IMAGE])


def run_offline(script: str) -> str:
    """Run a script in the image without a network, and return its output."""
    options = ["--rm", "--network", "none", "--volume", f"{ROOT / 'solutions'}:/solutions:ro"]
    # The limit is inside, because killing `docker run` would leave the container running.
    command = ["timeout", str(GRADING_TEST_TIMEOUT_SECONDS), "bash", "-ec", script]
    result = run_command(["docker", "run", *options, IMAGE, *command], timeout=None)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


def test_image_already_contains_postgresql_mysql_and_postgis() -> None:
    lines = run_offline("python -m aurora_lab.emulator.runtime.prefetch").splitlines()
    assert {line.split()[0] for line in lines if line.endswith(" is here")} == {
        "PostgreSQL",
        "MySQL",
        "PostGIS",
    }


def test_no_layer_has_a_teachers_secret() -> None:
    """`docker save` writes each layer uncompressed, including the files that a later one deletes."""
    pattern = f"{MARKER.decode()}\\|Keeps a lesson's cells away"
    search = 'docker save "$1" | LC_ALL=C grep --text --only-matching "$2" | sort --unique'
    found = run_command(["sh", "-c", search, "sh", IMAGE, pattern], timeout=None).stdout
    assert found == "Keeps a lesson's cells away\n"


def test_postgis_works_offline_on_postgresql_17_and_18() -> None:
    assert run_offline(POSTGIS).split() == ["5", "5"]


def test_terraform_and_its_aws_provider_work_offline() -> None:
    assert run_offline(TERRAFORM) == "Managed by Terraform\n"


@pytest.mark.parametrize("lesson", ["18"], ids=["MySQL"])
def test_solved_lesson_earns_all_points_offline(lesson: str) -> None:
    grade = f"aurora-lab grade --cell-seconds 180 --report grades /solutions/{lesson}_*.ipynb >&2"
    (graded,) = json.loads(run_offline(f"{grade}; cat grades/grades.json"))
    assert [(item["item"], item["seen"]) for item in graded["exercises"] if not item["passed"]] == []
    assert graded["points"] == graded["of"] > 0
