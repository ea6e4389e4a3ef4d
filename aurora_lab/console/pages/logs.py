"""Shows the end of an instance's log file as it grows, and downloads the whole file."""

from collections.abc import Iterator

from flask import Blueprint, Response, render_template, request
from werkzeug.utils import secure_filename

from aurora_lab.console.context import current_aws
from aurora_lab.console.steps import Document

MAX_LINES = 500
MAX_CHARACTERS = 100_000

blueprint = Blueprint("logs", __name__)


@blueprint.get("/instances/<identifier>/log")
def show(identifier: str) -> str:
    file = request.args.get("file", "")
    params = {"DBInstanceIdentifier": identifier, "LogFileName": file}
    # One more line than is shown tells whether there are earlier ones.
    response = current_aws().read(
        "rds", "download_db_log_file_portion", **params, NumberOfLines=MAX_LINES + 1
    )
    lines = response.get("LogFileData", "").splitlines(keepends=True)
    text = "".join(lines[-MAX_LINES:])
    is_cut = len(lines) > MAX_LINES or len(text) > MAX_CHARACTERS
    return render_template(
        "log.html", title=file, identifier=identifier, text=text[-MAX_CHARACTERS:], is_cut=is_cut
    )


@blueprint.get("/instances/<identifier>/log/download")
def download(identifier: str) -> Response:
    aws = current_aws()
    file = request.args.get("file", "")

    def read(marker: str) -> Document:
        params = {"DBInstanceIdentifier": identifier, "LogFileName": file, "Marker": marker}
        return aws.read("rds", "download_db_log_file_portion", **params)

    def stream(portion: Document) -> Iterator[str]:
        yield portion.get("LogFileData", "")
        while portion["AdditionalDataPending"]:
            portion = read(portion["Marker"])
            yield portion.get("LogFileData", "")

    # The first portion is read before the response begins, so that an error still gets its page.
    headers = {"Content-Disposition": f'attachment; filename="{secure_filename(file)}"'}
    return Response(stream(read("0")), mimetype="text/plain", headers=headers)
