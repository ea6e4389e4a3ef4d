"""Stores S3's buckets and objects. They belong to the lab's first Region.

Each version of an object has one record, and one file with the same name for its content. The file is flushed before
the record is committed, and removed after the record is. So a crash can leave only a file without a record, which the
next start removes.
"""

import functools
import json
import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final
from urllib.parse import parse_qs, urlencode
lazy from wsgiref.types import WSGIEnvironment

from moto.s3 import models, notifications

from aurora_lab.common.patching import patched
from aurora_lab.emulator.controlplane.api.codec.wsgi import HttpResponse
from aurora_lab.emulator.controlplane.moto.persistence import s3_objects
from aurora_lab.emulator.controlplane.moto.persistence.fields import (
    dump_time,
    load_time,
    read_fields,
    write_fields,
)
from aurora_lab.emulator.controlplane.moto.persistence.kinds import BUCKET
from aurora_lab.emulator.controlplane.moto.persistence.records import Persister, RequestHandler
from aurora_lab.emulator.controlplane.moto.persistence.requests import peek_body
from aurora_lab.emulator.controlplane.moto.persistence.s3_uploads import store_uploads_in
from aurora_lab.emulator.controlplane.moto.persistence.undo import UndoLog
from aurora_lab.emulator.controlplane.moto.persistence.unrestored import (
    keep_replaced_record,
    report_unrestored,
    unrestored_error,
)
from aurora_lab.emulator.controlplane.moto.s3_content import PartFile
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind

OBJECT_VERSION: Final = Kind[Document]("s3:ObjectVersion")
"""Their ids are ascending numbers of equal length, so the store returns an object's versions oldest first."""

REPLACED_BUCKET = "ReplacedBucket"
"""Marks the versions of an unrestored bucket whose name a new bucket has taken."""

BUCKET_FIELDS: Final = {
    "Name": "name",
    "Region": "region_name",
    "Namespace": "bucket_namespace",
    "Versioning": "versioning_status",
    "ObjectLockEnabled": "object_lock_enabled",
    "ObjectOwnership": "ownership_rule",
    "Acceleration": "accelerate_configuration",
    "DefaultRetentionMode": "default_lock_mode",
    "DefaultRetentionDays": "default_lock_days",
    "DefaultRetentionYears": "default_lock_years",
}
FIELD_CONFIGURATIONS: Final = {"accelerate": "Acceleration", "object-lock": "DefaultRetentionMode"}
"""The subresources whose effect depends on earlier requests. They are sent again only if a record lacks this field."""
CONFIGURATIONS: Final = frozenset(
    {
        "accelerate",
        "cors",
        "encryption",
        "inventory",
        "lifecycle",
        "logging",
        "notification",
        "object-lock",
        "policy",
        "publicAccessBlock",
        "replication",
        "website",
    }
)
"""The subresources of a bucket that are stored as the document that the client sent, and restored by sending it."""


def open_persister(region: RegionState, backend: Any, app: Any) -> Persister:
    return S3Persister(region.regions.first, backend, app)


class S3Persister:
    """A `Persister` that sees which buckets and objects a request uses, by wrapping the backend's methods."""

    def __init__(self, region: RegionState, backend: Any, app: Any) -> None:
        self._store = region.store
        self._home = region.home
        self._backend = backend
        self._folder = region.home.objects_folder
        self._unrestored_buckets: set[str] = set()
        self._unrestored_objects: set[tuple[str, str]] = set()
        self._undo: UndoLog | None = None
        self._deferred: list[Callable[[], None]] = []
        """What can't be undone, and so waits for the commit."""
        self._configurations: dict[str, dict[str, str]] = {}
        """By bucket and query string."""
        self._ids: dict[Any, str] = {}
        """The record id of each stored version."""
        self._last_id = 0
        self._marked_buckets: dict[str, None] = {}
        self._marked_versions: dict[Any, str] = {}
        """The versions that may be new or changed, oldest first, with their buckets."""
        self._removed_versions: set[Any] = set()
        self._previous_versions: dict[tuple[str, str], list[Any]] = {}
        """The committed versions of each object that has changed since, by bucket and key."""
        self._restore(app)
        store_uploads_in(self._folder, backend)
        backend.get_bucket = self._marking_bucket(backend.get_bucket)
        backend.create_bucket = self._marking_bucket(backend.create_bucket)
        backend.get_object = self._marking_result(backend.get_object)
        backend.put_object = self._marking_versions(backend.put_object)
        backend.delete_object = self._marking_versions(backend.delete_object)

    def _restore(self, app: Any) -> None:
        for record in sorted(self._store.all(BUCKET), key=lambda record: record.get("CreationDate", "")):
            try:
                self._load_bucket(record)
            except Exception as error:
                self._unrestored_buckets.add(record["Name"])
                report_unrestored(self._home, f"the bucket {record['Name']}", error)
                models.s3_backends.bucket_accounts.pop(record["Name"], None)  # Its constructor took the name.
            else:
                self._send_configurations(app, record)  # moto refuses Object Lock once there are objects.
        versions = self._store.all(OBJECT_VERSION)
        for record in versions:
            self._last_id = int(record["Id"])
            if record["Bucket"] in self._unrestored_buckets or record.get(REPLACED_BUCKET):
                continue
            try:
                version = s3_objects.load_version(self._backend, record, self._folder / record["Id"])
            except Exception as error:
                self._unrestored_objects.add((record["Bucket"], record["Key"]))
                report_unrestored(self._home, f"s3://{record['Bucket']}/{record['Key']}", error)
            else:
                self._ids[version] = record["Id"]
        ids = {record["Id"] for record in versions}
        for path in self._folder.glob("[0-9]*"):
            if path.name not in ids:
                path.unlink()

    def _load_bucket(self, record: Document) -> None:
        bucket: Any = models.FakeBucket(record["Name"], self._backend.account_id, record["Region"])
        write_fields(bucket, record, BUCKET_FIELDS)
        bucket.creation_date = load_time(record["CreationDate"], bucket.creation_date)
        bucket.acl = s3_objects.load_acl(record["Grants"])
        tags = record["Tags"]
        configurations = dict(record["Configurations"])
        self._backend.buckets[bucket.name] = bucket
        self._backend.tagger.tags[bucket.arn] = tags
        self._configurations[bucket.name] = configurations

    def _send_configurations(self, app: Any, record: Document) -> None:
        with (
            patched(notifications, "send_test_event", lambda **_arguments: None),
            patched(models.FakeBucket, "set_logging", _set_logging_unchecked),
        ):
            for query, document in record["Configurations"].items():
                if FIELD_CONFIGURATIONS.get(query) in record:
                    continue
                response = app.test_client().put(f"/{record['Name']}?{query}", data=document.encode())
                if response.status_code >= 300:
                    subject = f"the {query} configuration of the bucket {record['Name']}"
                    report_unrestored(self._home, subject, ValueError(response.status))

    def _dump_bucket(self, bucket: Any) -> Document:
        return {
            **read_fields(bucket, BUCKET_FIELDS),
            "CreationDate": dump_time(bucket.creation_date),
            "Grants": s3_objects.dump_acl(bucket.acl),
            "Configurations": self._configurations.get(bucket.name, {}),
            "Tags": self._backend.tagger.get_tag_dict_for_resource(bucket.arn),
        }

    def _marking_bucket(self, method: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(method)
        def wrapper(*args: Any, **kwargs: Any) -> Any:
            bucket = method(*args, **kwargs)
            self._marked_buckets[bucket.name] = None
            if self._undo is not None:
                self._undo.save_model(bucket, skip=bucket.keys)
                self._undo.save_entry(self._backend.tagger.tags, bucket.arn)
            return bucket

        return wrapper

    def _marking_result(self, method: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(method)
        def wrapper(bucket_name: str, *args: Any, **kwargs: Any) -> Any:
            version = method(bucket_name, *args, **kwargs)
            if version in self._ids:
                self._marked_versions[version] = bucket_name
                self._save_for_undo(version)
            return version

        return wrapper

    def _marking_versions(self, method: Callable[..., Any]) -> Callable[..., Any]:
        """Wrap a method that adds or removes versions of one object."""

        @functools.wraps(method)
        def wrapper(bucket_name: str, key_name: str, *args: Any, **kwargs: Any) -> Any:
            objects = self._backend.get_bucket(bucket_name).keys
            before = set(objects.getlist(key_name, ()))
            if len(before) == 1:  # moto removes the tags of what it replaces.
                for version in before:
                    self._save_for_undo(version)
            self._previous_versions.setdefault((bucket_name, key_name), list(objects.getlist(key_name, ())))
            try:
                return method(bucket_name, key_name, *args, **kwargs)
            finally:
                after = set(objects.getlist(key_name, ()))
                self._removed_versions |= before - after
                self._marked_versions.update(dict.fromkeys(after - before, bucket_name))
                for version in after - before:
                    self._save_for_undo(version)

        return wrapper

    def _save_for_undo(self, version: Any) -> None:
        if self._undo is not None and isinstance(version, models.FakeKey):
            self._undo.save_entry(self._backend.tagger.tags, version.arn)
            if version in self._ids:
                self._undo.save_model(version)

    def serve(self, environ: WSGIEnvironment, handler: RequestHandler) -> HttpResponse:
        if environ["REQUEST_METHOD"] in ("GET", "HEAD"):
            try:
                response = handler(environ)
            finally:
                self._clear_marks()
        else:
            with self._transaction():
                response = self._serve_change(environ, handler)
                if response.status >= 400:
                    self._roll_back()
        if response.status == 404:
            path = environ.get("PATH_INFO", "").encode("latin-1").decode(errors="replace")
            bucket, _, key = path.lstrip("/").partition("/")
            if bucket in self._unrestored_buckets:
                raise unrestored_error(f"the bucket {bucket}")
            if (bucket, key) in self._unrestored_objects:
                raise unrestored_error(f"s3://{bucket}/{key}")
        return response

    def _serve_change(self, environ: WSGIEnvironment, handler: RequestHandler) -> HttpResponse:
        method = environ["REQUEST_METHOD"]
        query = parse_qs(environ.get("QUERY_STRING", ""), keep_blank_values=True)
        subresource = next(iter(CONFIGURATIONS & query.keys()), None)
        bucket, _, key = environ.get("PATH_INFO", "").lstrip("/").partition("/")
        if subresource is None or key or method not in ("PUT", "DELETE"):
            return handler(environ)
        document = peek_body(environ).decode(errors="replace")
        response = handler(environ)
        # With the bucket in the host name, the path is empty. moto looks that bucket up first.
        bucket = bucket or next(iter(self._marked_buckets), "")
        if response.status < 300 and bucket in self._backend.buckets:
            name = f"{subresource}&{urlencode({'id': query['id'][0]})}" if "id" in query else subresource
            configurations = self._configurations[bucket] = dict(self._configurations.get(bucket, {}))
            if method == "PUT":
                configurations[name] = document
            else:
                configurations.pop(name, None)
        return response

    @contextmanager
    def transaction(self) -> Iterator[None]:
        with self._transaction():
            for name in self._backend.buckets:
                self._backend.get_bucket(name)  # Their tags can be removed without a wrapped method.
            yield

    @contextmanager
    def _transaction(self) -> Iterator[None]:
        self._undo = UndoLog()
        for container in (self._backend.buckets, self._configurations, models.s3_backends.bucket_accounts):
            self._undo.save_container(container)
        try:
            with (
                self._deferring(notifications, "send_event"),
                self._deferring(models.FakeMultipart, "dispose"),
                self._deferring(PartFile, "close"),
            ):
                yield
        except BaseException:
            self._roll_back()
            raise
        self.flush()

    def _deferring(self, owner: Any, name: str) -> Any:
        function = getattr(owner, name)

        def defer(*args: Any, **kwargs: Any) -> None:
            self._deferred.append(functools.partial(function, *args, **kwargs))

        return patched(owner, name, defer)

    def flush(self) -> None:
        """A failure undoes the changes, because content that is only in memory can't wait for a later request."""
        try:
            self._save()
        except BaseException:
            self._roll_back()
            raise
        deferred = self._deferred
        self._clear_marks()
        for call in deferred:
            call()

    def _roll_back(self) -> None:
        for version in self._marked_versions:
            if version not in self._ids:
                version.multipart = None  # Disposing of the version would dispose of its upload, too.
        for (bucket, key), versions in self._previous_versions.items():
            objects = self._backend.buckets[bucket].keys
            objects.setlist(key, versions)
            if not versions:
                objects.pop(key)
        if self._undo is not None:
            self._undo.roll_back()
        self._clear_marks()

    def _clear_marks(self) -> None:
        self._marked_buckets = {}
        self._marked_versions = {}
        self._previous_versions = {}
        self._removed_versions = set()
        self._deferred = []
        self._undo = None

    def _save(self) -> None:
        versions = {
            item: bucket
            for item, bucket in self._marked_versions.items()
            if item not in self._removed_versions
        }
        removed_ids = [self._ids[version] for version in self._removed_versions if version in self._ids]
        new_ids = {version: self._next_id() for version in versions if version not in self._ids}
        contents = {
            item: self._folder / name
            for item, name in new_ids.items()
            if not s3_objects.is_delete_marker(item)
        }
        self._write_contents(contents)
        records: dict[tuple[Kind[Document], str], Document | None] = {}
        for name in self._marked_buckets:
            bucket = self._backend.buckets.get(name)
            records[BUCKET, name] = bucket and self._dump_bucket(bucket)
            if bucket is None:
                self._configurations.pop(name, None)
        for version, bucket_name in versions.items():
            name = new_ids.get(version) or self._ids[version]
            records[OBJECT_VERSION, name] = {
                "Id": name,
                **s3_objects.dump_version(self._backend, bucket_name, version),
            }
        records.update({(OBJECT_VERSION, name): None for name in removed_ids})
        try:
            self._commit(records)
        except BaseException:
            for path in contents.values():
                path.unlink(missing_ok=True)
            raise
        self._ids.update(new_ids)
        for version in self._removed_versions:
            self._ids.pop(version, None)
        self._unrestored_buckets -= self._marked_buckets.keys()
        self._unrestored_objects -= self._previous_versions.keys()
        self._undo = None
        self._previous_versions = {}
        for version, path in contents.items():
            s3_objects.release_content(version, path)
        for name in removed_ids:
            (self._folder / name).unlink(missing_ok=True)

    def _next_id(self) -> str:
        self._last_id += 1
        return f"{self._last_id:016d}"

    def _write_contents(self, contents: dict[Any, Path]) -> None:
        if not contents:
            return
        if not self._folder.exists():
            self._folder.mkdir(mode=0o700)
        if not self._ids:
            _flush_folder(self._folder.parent)
        try:
            for version, path in contents.items():
                s3_objects.write_content(version, path)
            _flush_folder(self._folder)
        except OSError:
            for path in contents.values():  # The disk may be full.
                path.unlink(missing_ok=True)
            raise

    def _commit(self, records: dict[tuple[Kind[Document], str], Document | None]) -> None:
        changes = {
            key: record
            for key, record in records.items()
            if json.loads(json.dumps(record)) != self._store.get_uncached(*key)
        }
        if changes:
            with self._store.transaction():
                for (kind, name), record in changes.items():
                    if kind == BUCKET and name in self._unrestored_buckets:
                        self._keep_replaced_bucket(name)
                    if record is None:
                        self._store.delete(kind, name)
                    else:
                        self._store.put(kind, name, record)

    def _keep_replaced_bucket(self, name: str) -> None:
        keep_replaced_record(self._store, BUCKET, name)
        for record in self._store.all(OBJECT_VERSION):
            if record["Bucket"] == name:
                self._store.put(OBJECT_VERSION, record["Id"], {**record, REPLACED_BUCKET: True})


def _set_logging_unchecked(bucket: Any, configuration: Any, _backend: Any) -> None:
    """Skip moto's check of the target bucket, which may have changed since, or may be restored later."""
    bucket.logging = configuration or {}


def _flush_folder(folder: Path) -> None:
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
