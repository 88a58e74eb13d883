"""Executes operations on an S3 endpoint. Each register and each set element is an object.

`Refused` means that an operation definitely had no effect. After `Unknown` or OSError, it may have had one.
"""

import hashlib
import json
from collections.abc import Callable, Mapping
from functools import cached_property, partial
from typing import Any, Final

from botocore.exceptions import BotoCoreError, ClientError, ConnectTimeoutError, EndpointConnectionError

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value

from ...database import Refused, Site, Unknown
from ..drivers import is_strict
from ..stored_data import decoded, elements_of, key_name
from .link import bucket, create_client, error_code, error_message

type S3Response = Mapping[str, Any]

ELEMENTS: Final = "elements/"
"""The folder of the set. Reading the set lists it."""
MISSING: Final = "never-written"
"""The name of an object that does not exist."""
CONDITION_ERRORS: Final = ("PreconditionFailed", "NoSuchKey")
"""The error codes of a conditional write whose condition failed."""
DEFINITE_ERRORS: Final = ("ConditionalRequestConflict", "AccessDenied", "NoSuchBucket", "NotImplemented")
"""The other error codes that reject a write. Source: `PutObject` and `Error` in the Amazon S3 API reference."""


class Client:
    """A client of one endpoint."""

    reconnects = True  # Tells the runner to keep this client after an error.

    def __init__(self, site: Site) -> None:
        self.answered_by = site.name  # The server that reports name for each operation.
        self._link = create_client(site)
        self._bucket = bucket(site)
        self._prefix = site.prefix and f"{site.prefix}/"
        self._strict = is_strict(site)  # False with `-o driver=defaults`, which keeps botocore's retries.

    def close(self) -> None:
        self._link.close()

    def invoke(self, op: Invocation) -> Value:
        key = f"{self._prefix}{ELEMENTS if op.key is None else key_name(op.key)}"
        match op.f, op.input:
            case "get", _:  # From here to "delete-if": the `objects` workload, in which `expected` is an ETag.
                content, tag = self._get(key)
                # The tag is None for a missing object, and "" if the server sent no ETag.
                return None if tag is None else (content, tag or None)
            case "put", content:
                return self._put(key, content)
            case "create", content:
                return self._put(key, content, IfNoneMatch="*")
            case "put-if", (expected, content):
                return self._put(key, content, IfMatch=f'"{expected}"')
            case "delete", _:
                return self._delete(key)
            case "delete-if", expected:
                return self._delete(key, IfMatch=f'"{expected}"')
            case "read", _ if op.key is None:  # The `set` workload reads its whole set.
                return self._elements(key)
            case "read", _:
                return self._get(key)[0]
            case "write", value:
                self._put(key, value)
                return None
            case "cas", (old, new):
                return self._compare_and_set(key, old, new)
            case "add", element:
                self._put(f"{key}{element}", element)
                return None
        raise Refused(f"S3 is not asked for {op.f}")

    def _compare_and_set(self, key: str, old: Value, new: Value) -> bool:
        """Read the object, and then write it with If-Match, because S3 compares ETags and not values.

        If the value differs from `old`, the write is still sent, to test that the server rejects it. Its condition is
        then the MD5 hash of `old`, which most stores use as the ETag.
        """
        if old is None:
            return self._put(key, new, IfNoneMatch="*") is not False
        value, tag = self._get(key)
        if value != old:
            md5_tag = hashlib.md5(_body(old), usedforsecurity=False).hexdigest()
            return self._put(key, new, IfMatch=f'"{md5_tag}"') is not False
        if self._put(key, new, IfMatch=f'"{tag}"') is False:
            raise Refused("the object has changed since it was read")  # perhaps to the same value
        return True

    def _elements(self, folder: str) -> Value:
        pages = self._link.get_paginator("list_objects_v2").paginate(Bucket=self._bucket, Prefix=folder)
        try:
            names = [each["Key"].removeprefix(folder) for page in pages for each in page.get("Contents", ())]
        except (BotoCoreError, ClientError) as error:
            raise Refused(error_message(error)) from None
        return elements_of(filter(None, names))  # An empty name is the folder itself.

    def _get(self, key: str) -> tuple[Value, str | None]:
        """Return the object's value and ETag, or (None, None) if it does not exist."""
        try:
            response = self._link.get_object(Bucket=self._bucket, Key=key)
            body = response["Body"].read()
        except (BotoCoreError, ClientError) as error:
            if error_code(error) == "NoSuchKey":
                return None, None
            raise Refused(error_message(error)) from None
        return decoded(body), _etag(response)

    def _put(self, key: str, value: object, **condition: str) -> Value:
        """Write the object. Return its ETag (None if the server sends none), or False if the condition failed."""
        response = self._change(partial(self._link.put_object, Body=_body(value)), key, condition)
        return False if response is None else _etag(response) or None

    def _delete(self, key: str, **condition: str) -> Value:
        """Delete the object. Return None on success, or False if the condition failed."""
        if self._change(self._link.delete_object, key, condition) is None:
            return False
        if condition and self._deletes_missing_objects:
            raise Unknown("deleted or missing: this store answers 204 to both")
        return None

    @cached_property
    def _deletes_missing_objects(self) -> bool:
        """Whether a conditional delete of a missing object succeeds, as in Ceph. Ordinary AWS buckets return 404."""
        any_tag = hashlib.md5(usedforsecurity=False).hexdigest()
        try:
            response = self._change(self._link.delete_object, self._prefix + MISSING, {"IfMatch": f'"{any_tag}"'})
        except Refused as error:  # This probe follows a delete that may have taken effect.
            raise Unknown(str(error)) from None
        return response is not None

    def _change(self, send: Callable[..., S3Response], key: str, condition: Mapping[str, str]) -> S3Response | None:
        """Send a write or delete request. Return the response, or None if the condition failed."""
        try:
            return send(Bucket=self._bucket, Key=key, **condition)
        except (BotoCoreError, ClientError) as error:
            if isinstance(error, ClientError) and error.response["ResponseMetadata"].get("RetryAttempts"):
                # An earlier attempt may have been applied.
                raise Unknown(f"{error_message(error)} (after a retry)") from None
            if condition and error_code(error) in CONDITION_ERRORS:
                return None
            unsent = isinstance(error, EndpointConnectionError | ConnectTimeoutError)
            # With retries, an earlier attempt may have arrived.
            certain = error_code(error) in DEFINITE_ERRORS or (unsent and self._strict)
            raise (Refused if certain else Unknown)(error_message(error)) from None


def _etag(response: S3Response) -> str:
    return str(response.get("ETag", "")).strip('"')


def _body(value: object) -> bytes:
    return json.dumps(value).encode()
