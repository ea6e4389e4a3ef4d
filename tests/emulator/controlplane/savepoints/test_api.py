"""The requests that the lab API's route for savepoints refuses."""

from types import SimpleNamespace

import pytest

from aurora_lab.emulator.controlplane.lab_api.lookups import LabError
from aurora_lab.emulator.controlplane.savepoints.api import SavepointApi


@pytest.mark.parametrize(
    ("body", "error"),
    [
        ({"lesson": "5"}, "two digits"),
        ({"lesson": "005"}, "two digits"),
        ({"savepoints": ["1" * 18]}, "id has 19"),
        ({"savepoints": "1" * 19}, "`savepoints` must be a list of strings"),
        ({"savepoints": [1]}, "`savepoints` must be a list of strings"),
        ({"action": "claim", "names": "shop"}, "`names` must be a list of strings"),
        *(({"action": action}, "with a savepoint") for action in ("finish", "preview", "roll-back", "other")),
    ],
)
def test_malformed_request_is_refused(tmp_path, body, error):
    api = SavepointApi(SimpleNamespace(home=SimpleNamespace(data=tmp_path)), lambda _region: None)
    with pytest.raises(LabError, match=error):
        api({"action": "begin", "lesson": "05", **body})
    assert api({"action": "progress", "lesson": "05"}) == {"bytes": 0}
