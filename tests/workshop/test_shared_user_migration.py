"""Tests that a workshop of release cd228cc9, whose learners shared the teacher's user, opens with its work."""

import json
import os
from urllib.error import HTTPError

import psutil
import pytest

from aurora_lab.common.home import Home
from support.course.jupyterhub import (
    CREATE_CLUSTER,
    WAIT_FOR_INSTANCE,
    run_hub,
    run_sql,
    sign_in,
    workshop_folder,
)
from support.course.jupyterlab import run_in_kernel
from support.releases.notebooks import copy_released_file
from support.releases.release_homes import install_release

NOTEBOOK = "api/contents/00_start_here.ipynb"


@pytest.mark.root
@pytest.mark.slow
@pytest.mark.timeout(1800)
def test_folder_and_configuration_of_a_hub_that_crashed_open_with_notebooks_and_rows(tmp_path):
    config = copy_released_file("cd228cc9", "docker/workshop/jupyterhub_config.py", tmp_path)
    with install_release("cd228cc9") as release, workshop_folder() as folder:
        folder.chmod(0o700)  # As the hub makes it. Root's regions then keep their clusters elsewhere.
        release.run(os.environ.get("UV", "uv"), "sync", "--project=source", "--group=workshop")
        command = [release.folder / "source/.venv/bin/python", "-m", "jupyterhub", "-f", config]
        with run_hub(folder, scheme="http", command=command, cwd=folder) as old:
            ann = sign_in(old.url, "Ann", (folder / "password").read_text())
            ann.start_server()
            run_in_kernel(ann, CREATE_CLUSTER)
            run_sql(ann, "create table item as select 6 * 7000 as number")
            file = ann.call_api(NOTEBOOK)
            next(cell for cell in file["content"]["cells"] if cell["id"] == "answer-00-1")["source"] = (
                "'hers'"
            )
            ann.call_api(NOTEBOOK, file, method="PUT")
            shared_region = psutil.Process(old.home("ann").info().pid)
            leaked_password = (folder / "teacher-password").read_text()
            intruder = sign_in(old.url, "teacher", leaked_password)
            assert intruder._request("hub/api/users/ann", {"admin": True}, method="PATCH")["admin"]
            assert 'id="join"' in intruder.fetch_page("services/class/room")
            old.process.kill()
        with run_hub(folder, config, old.ports, scheme="http") as hub:
            assert not shared_region.is_running() or shared_region.status() == psutil.STATUS_ZOMBIE
            for page in ("hub/admin", "services/class/room"):
                assert "password_input" in intruder.fetch_page(page)
            for attempt in (intruder.start_server, lambda: sign_in(hub.url, "teacher", leaked_password)):
                with pytest.raises(HTTPError, match="403") as refusal:
                    attempt()
                refusal.value.close()
            ann = sign_in(hub.url, "Ann", (folder / "password").read_text(), ann.browser)
            assert ann._request("hub/api/user")["roles"] == ["user"]
            ann.start_server()
            assert run_in_kernel(ann, "import os; print(os.getuid() > 0)") == "True\n"
            assert "'hers'" in json.dumps(ann.call_api(NOTEBOOK))
            run_in_kernel(ann, WAIT_FOR_INSTANCE)
            assert "42000" in run_sql(ann, "table item")
            teacher = sign_in(hub.url, "teacher", (folder / "teacher-password").read_text())
            assert "'hers'" in teacher.fetch_page("services/class/notebook/ann/00")
            assert "access:servers" not in teacher._request("hub/api/user")["scopes"]
            assert not Home(folder / "learners/ann/region").data_locations[2].exists()
