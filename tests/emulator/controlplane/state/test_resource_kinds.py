import re

from aurora_lab.emulator.controlplane.state.resource_kinds import COVERED_KINDS, EXEMPT_KINDS, REFERRING_KINDS
from support import ROOT

KIND_NAME = re.compile(r'\b(Kind(?:\[[^(]*\])?|tagged_type)\(\s*"([\w:]+)"')


def test_each_stored_kind_is_covered_by_savepoints_or_exempt():
    sources = (path.read_text(encoding="utf-8") for path in (ROOT / "aurora_lab/emulator").rglob("*.py"))
    calls = [match for source in sources for match in KIND_NAME.findall(source)]
    stored = {f"ec2:{name}" if call == "tagged_type" else name for call, name in calls}
    assert stored == {*COVERED_KINDS, *EXEMPT_KINDS, *REFERRING_KINDS}
