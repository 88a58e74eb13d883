"""The keywords `mode` and `fail_on` of `Test`, whose fields keep the names `world` and `goal`.

The field names are stored in `test.json`, and existing programs pass them to `msgspec.structs.replace`.
"""

from typing import TYPE_CHECKING, Any, Final

from msgspec import StructMeta

from splitbrain.errors import UsageError
from splitbrain.systems.mode_names import to_public_mode

if TYPE_CHECKING:
    from inspect import Signature

KEYWORD_OF_FIELD: Final = {"world": "mode", "goal": "fail_on"}


def as_keyword(field: str, value: Any) -> tuple[str, Any]:
    """Spell a field of `Test` as users do: `("world", "local")` becomes `("mode", "real")`."""
    return KEYWORD_OF_FIELD.get(field, field), to_public_mode(value) if field == "world" else value


class KeywordAliases(StructMeta):
    """Makes a constructor accept both spellings. This is a metaclass because a Struct cannot define `__init__`."""

    def __call__(self, *args: Any, **keywords: Any) -> Any:
        for field, keyword in KEYWORD_OF_FIELD.items():
            if keyword in keywords:
                if field in keywords:
                    raise UsageError(f"{field} is the former name of {keyword}: pass only {keyword}")
                keywords[field] = keywords.pop(keyword)
        return super().__call__(*args, **keywords)

    @property
    def __signature__(self) -> "Signature":
        """The signature for `help()` and editors, with the former names last."""
        signature = super().__signature__
        fields = signature.parameters
        current = [field.replace(name=KEYWORD_OF_FIELD.get(name, name)) for name, field in fields.items()]
        former = [fields[name] for name in KEYWORD_OF_FIELD]
        return signature.replace(parameters=current + former)
