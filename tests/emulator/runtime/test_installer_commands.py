"""Tests which commands a download runs with uv or pip, and when it falls back to the installer's own download."""

import json
import sys
from collections.abc import Sequence
from pathlib import Path

import pytest

from aurora_lab.emulator.runtime import downloads, installer
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.downloads import DownloadInterruptedError
from support.fakes.script import patch_imports

URL = "http://127.0.0.1/files/server-1.0%2Blab.whl?token=1"
WHEEL = "server-1.0+lab.whl"
TRANSFER = "-m aurora_lab.emulator.runtime.transfer"


class FakeInstaller:
    """Answers the commands of a download, and records them with `.` for the staging folder."""

    def __init__(self, patch: pytest.MonkeyPatch, folder: Path, program: str) -> None:
        self.folder = folder
        self.commands: list[str] = []
        self.answers: dict[str, str | Exception] = {
            "compile": f'[[packages]]\nwheels = [{{url = "{URL}", size = 42, hashes = {{sha256 = "abc"}}}}]',
            "--version": "pip 25.3 from site-packages (python 3.11)",
            "--dry-run": json.dumps(
                {"install": [{"download_info": {"url": URL, "archive_info": {"hashes": {"sha256": "abc"}}}}]}
            ),
        }
        self._prefix = ["uv", "pip"] if program == "uv" else [sys.executable, "-m", "pip"]
        patch.setattr(installer, "_installer_command", lambda: self._prefix)
        patch_imports(patch, installer, downloads, run_download=self.run)
        patch.setattr(installer, "PYTHON_COMMAND", ["python"])
        for name in ("all_proxy", "ALL_PROXY", "UV_CONFIG_FILE", "XDG_CONFIG_HOME"):
            patch.delenv(name, raising=False)
        for name in ("HOME", "XDG_CONFIG_DIRS"):
            patch.setenv(name, str(folder))

    def run(
        self, command: Sequence[str], title: str, staging: Path, folder: Path, environment: dict[str, str]
    ) -> str:
        assert (title, staging, folder.name) == ("server==1.0", self.folder, ".library.download")
        assert (environment["PIP_USER"], environment["PIP_REQUIRE_VIRTUALENV"]) == ("0", "0")
        line = " ".join(command).removeprefix(" ".join(self._prefix) + " ").replace(str(self.folder), ".")
        self.commands.append(line)
        answer = next((answer for part, answer in self.answers.items() if part in line), "")
        if isinstance(answer, Exception):
            raise answer
        return answer

    def download(self) -> list[str]:
        installer.download_package("server==1.0", self.folder / "library")
        return self.commands


@pytest.mark.parametrize(("program", "size"), [("uv", 42), ("pip", 0)])
def test_installer_locates_and_unpacks_the_wheel_that_the_lab_fetches(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, program: str, size: int
) -> None:
    *_, transfer, install = FakeInstaller(monkeypatch, tmp_path, program).download()
    assert transfer.endswith(f"{URL} {WHEEL} abc {size}")
    assert install.endswith(f"/{WHEEL}")


@pytest.mark.parametrize(
    ("program", "answers", "has_hash"),
    [
        ("pip", {"--version": "pip 25.2.9"}, False),
        ("pip", {"--dry-run": "no JSON"}, False),
        ("pip", {"--dry-run": "{}"}, False),
        ("uv", {"compile": RuntimeUnavailableError("unknown option")}, False),
        ("uv", {TRANSFER: RuntimeUnavailableError("401")}, True),
        ("pip", {"config list": "global.proxy='http://127.0.0.1:3128'"}, True),
    ],
)
def test_installer_fetches_the_wheel_itself_if_the_lab_cannot(
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
    program: str,
    answers: dict[str, str | Exception],
    has_hash: bool,
) -> None:
    fake = FakeInstaller(monkeypatch, tmp_path, program)
    fake.answers |= answers
    options = set(fake.download()[-1].split())
    assert {"--requirement", "--no-deps", "--only-binary"} <= options
    assert ("--require-hashes" in options) is has_hash
    assert (tmp_path / "requirements.txt").read_text() == "server==1.0" + " --hash=sha256:abc" * has_hash


def test_interrupted_transfer_is_left_to_be_resumed(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    fake = FakeInstaller(monkeypatch, tmp_path, "uv")
    fake.answers[TRANSFER] = DownloadInterruptedError("cut")
    with pytest.raises(DownloadInterruptedError):
        fake.download()


@pytest.mark.parametrize(
    ("variable", "value", "file"),
    [
        ("all_proxy", "socks5://127.0.0.1:1080", "unread.toml"),
        ("ALL_PROXY", "socks5://127.0.0.1:1080", "unread.toml"),
        ("HOME", "{}/home", "home/.config/uv/uv.toml"),
        ("XDG_CONFIG_HOME", "{}/user", "user/uv/uv.toml"),
        ("XDG_CONFIG_DIRS", "{0}/first:{0}/second", "second/uv/uv.toml"),
        ("UV_CONFIG_FILE", "{}/mine.toml", "mine.toml"),
    ],
)
def test_proxy_that_only_uv_knows_is_not_bypassed(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, variable: str, value: str, file: str
) -> None:
    fake = FakeInstaller(monkeypatch, tmp_path, "uv")
    monkeypatch.setenv(variable, value.format(tmp_path))
    (tmp_path / file).parent.mkdir(parents=True, exist_ok=True)
    (tmp_path / file).write_text('https-proxy = "http://127.0.0.1:3128"\n')
    assert not any(TRANSFER in command for command in fake.download())
    assert "--require-hashes" in fake.commands[-1]
