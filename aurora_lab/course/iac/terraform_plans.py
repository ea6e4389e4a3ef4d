"""Runs `terraform plan`, and reduces the plan to the plain data that a check reads."""

import json
import re
import subprocess
from pathlib import Path

from aurora_lab.common.type_aliases import Document
from aurora_lab.course.display.output import print_line

PLAN_FILE = "tfplan"
UNKNOWN_VALUE = "known after apply"
"""A replacement has a line with these words for nearly every attribute, which hides the lines that matter."""
_STRING_OR_COMMENT = re.compile(r'"(?:[^"\\\n]|\\.)*"|/\*.*?\*/|(?:#|//)[^\n]*', re.DOTALL)


def create_plan(folder: Path) -> Document:
    """Plan the configuration in `folder`, print the plan, and return its summary.

    The plan is saved as PLAN_FILE only if it has no error and destroys nothing, because lessons apply that file.
    """
    file = folder / PLAN_FILE
    file.unlink(missing_ok=True)
    print_line(f'$ terraform plan -out={PLAN_FILE} | grep -v "{UNKNOWN_VALUE}"')
    result = _run_terraform(folder, "plan", f"-out={PLAN_FILE}")
    output = result.stdout + result.stderr
    print_line("\n".join(line for line in output.splitlines() if UNKNOWN_VALUE not in line).rstrip())
    # A plan that `prevent_destroy` has stopped is written too.
    plan_json = _run_terraform(folder, "show", "-json", PLAN_FILE).stdout if file.exists() else ""
    configuration = "\n".join(path.read_text(encoding="utf-8") for path in sorted(folder.glob("*.tf")))
    summary = summarize_plan(json.loads(plan_json or "{}"), configuration)
    summary["error"] = ""
    if result.returncode or not plan_json:
        match = re.search(r"Error: (.*)", output)
        summary["error"] = match[1].strip() if match else "The plan could not be read"
    if summary["error"] or any("delete" in item["actions"] for item in summary["resources"]):
        file.unlink(missing_ok=True)
        reason = "has an error" if summary["error"] else "would destroy something"
        print_line(f"\nThis plan {reason}, so the lab has discarded it.")
    return summary


def summarize_plan(plan: Document, configuration: str) -> Document:
    """Summarize the output of `terraform show -json`. That omits lifecycle settings, so they are read from the text."""
    code = _STRING_OR_COMMENT.sub('""', configuration)
    cluster_block = re.split(r"^\s*resource\b", _text_from_cluster_block(configuration), flags=re.MULTILINE)[
        0
    ]
    arguments = {
        item["address"]: sorted(item.get("expressions", ()))
        for item in plan.get("configuration", {}).get("root_module", {}).get("resources", ())
    }
    return {
        "resources": [
            _summarize_change(item) | {"arguments": arguments.get(item["address"].partition("[")[0], [])}
            for item in plan.get("resource_changes", ())
        ],
        "prevent_destroy": bool(re.search(r"\bprevent_destroy\s*=\s*true\b", cluster_block)),
        "ignored": re.findall(
            r"\w+", " ".join(re.findall(r"\bignore_changes\s*=\s*\[([^]]*)", cluster_block))
        ),
        "ignores_all": bool(re.search(r"\bignore_changes\s*=\s*all\b", code)),
    }


def _text_from_cluster_block(configuration: str) -> str:
    """Return the configuration after the header of its `aws_rds_cluster`, without comments."""
    text = _STRING_OR_COMMENT.sub(lambda match: match[0] if match[0][0] == '"' else "", configuration)
    return text.partition('"aws_rds_cluster"')[2]


def _summarize_change(item: Document) -> Document:
    change = item["change"]
    after = change.get("after") or {}
    sensitive = change.get("after_sensitive") or {}
    values = {
        name: value
        for name, value in after.items()
        if isinstance(value, bool | int | str) and not sensitive.get(name)
    }
    return {
        "address": item["address"],
        "type": item["type"],
        "actions": change["actions"],
        "forced_by": sorted({str(path[0]) for path in change.get("replace_paths", ())}),
        "values": values,
    }


def _run_terraform(folder: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        ["terraform", *arguments],
        cwd=folder,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        encoding="utf-8",
        errors="replace",
        check=False,
    )
