"""Declarations of administrative operations."""

import pytest

from splitbrain import Adapter, Admin, Http, UsageError, store
from splitbrain.systems.admin import arguments_of, operations_of


async def coroutine(site):
    pass


@pytest.mark.parametrize(
    ("admin", "message"),
    [
        (["POST /compact"], "pass a dictionary"),
        ({"compact": "/compact"}, "must begin with a method"),
        ({"compact": "POST /compact/{nmae}"}, "nmae"),
        ({"compact": None}, "pass a request, or a function"),
        ({"compact": ("POST /a", "POST /b", "POST /c")}, "has 3 steps"),
        ({"compact": lambda: None}, "takes only a Site"),
        ({"compact": coroutine}, "regular function"),
        ({"step down": "POST /step-down"}, "invalid name"),
    ],
)
def test_a_malformed_declaration_is_rejected(admin, message):
    with pytest.raises(UsageError, match=message):
        store("kvd", port=80, client=Http(write="PUT /{key} {value}", read="GET /{key}"), admin=admin)


@pytest.mark.parametrize("value", ["root", {"user": "root"}, lambda self, site: None])
def test_an_adapter_may_not_use_the_name_for_something_else(value):
    with pytest.raises(UsageError, match=r"^admin"):
        operations_of(type("Mine", (Adapter,), {"admin": value})())


@pytest.mark.parametrize(
    ("operation", "message"),
    [
        (Admin("POST /split", group="master"), "unknown group 'master': declare it in `groups`"),
        (Admin("POST /move/{other.nmae}"), "other.nmae"),
        (Admin("POST /move", done=7), "pass a request, or a function"),
        (Admin(lambda site, shard: None), "perhaps `key` and `other`"),
    ],
)
def test_a_malformed_operation_is_rejected(operation, message):
    with pytest.raises(UsageError, match=message):
        store("kvd", port=80, client=Http(write="PUT /{key} {value}", read="GET /{key}"), admin={"move": operation})


@pytest.mark.parametrize(
    ("step", "arguments"),
    [
        ("POST /move/{key}/{other.name}", ["key", "other"]),
        ("POST /compact/{name}", []),
        (lambda site, other: None, ["other"]),
        (lambda site, key="x": None, []),
        (lambda key: None, []),
    ],
)
def test_a_step_takes_the_arguments_that_it_names(step, arguments):
    assert arguments_of(step) == arguments
