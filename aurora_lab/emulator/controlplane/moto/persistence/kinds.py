"""The kinds of records that show whether a service has been used, without loading moto."""

from typing import Final

from aurora_lab.emulator.controlplane.store import Document, Kind

BUCKET: Final = Kind[Document]("s3:Bucket")
LOG_GROUP: Final = Kind[Document]("logs:LogGroup")
