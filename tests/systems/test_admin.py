"""Declarations of administrative operations."""

import pytest

from splitbrain import Adapter, Http, UsageError, store
from splitbrain.systems.admin import operations_of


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
