"""Makes observations repeatable, and compares them with recorded ones."""

import json
import re
from collections.abc import Iterator
from typing import Any

# Wording may improve. Codes and fields are the contract.
PROSE_FIELDS = {"message", "hint", "reason", "detail", "notes", "warnings", "effect", "remedy"}
# Only the presence of these is recorded.
VARYING_FIELD = re.compile(
    r".*_ms|.*seconds|.*_per_second|position|.*lsn|xid|user-agent|content-length"
    r"|idempotency-key|webhook-(id|timestamp|signature)"
)
# Whether these are present depends on timing.
ESTIMATES = {"rows_estimated", "percent", "time_left_ms"}
VARYING_TEXTS = {
    "<uuid>": re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"),
    "<hash>": re.compile(r"\b[0-9a-f]{16}\b"),
    "<lsn>": re.compile(r"\b[0-9A-F]{1,8}/[0-9A-F]{6,8}\b(/\d+)?"),
}


def parse(text: str) -> Any:
    """Parses JSON with the exact digits of its fractions. Other text stays as it is."""
    try:
        return json.loads(text, parse_float=lambda digits: f"<number {digits}>")
    except ValueError:
        return text


def without_prose(value: Any) -> Any:
    if isinstance(value, list):
        return [without_prose(item) for item in value]
    if isinstance(value, dict):
        return {key: "<prose>" if key in PROSE_FIELDS else without_prose(field) for key, field in value.items()}
    return value


def repeatable(value: Any, placeholders: dict[str, str], key: str = "") -> Any:
    """Replaces whatever differs between two runs of the same binary."""
    if VARYING_FIELD.fullmatch(key):
        return "<varies>"
    if isinstance(value, dict):
        return {name: repeatable(field, placeholders, name) for name, field in value.items() if name not in ESTIMATES}
    if isinstance(value, list):
        items = [repeatable(item, placeholders) for item in value]
        return sorted(items, key=json.dumps) if key == "rows" else items

    if isinstance(value, str):
        for text, placeholder in placeholders.items():
            value = value.replace(text, placeholder)
        for placeholder, pattern in VARYING_TEXTS.items():
            value = pattern.sub(placeholder, value)
    return value


def differences(recorded: Any, actual: Any, path: str) -> Iterator[str]:
    """Describes each difference. An added field is none.

    >>> list(differences({"a": [{"b": 1}]}, {"a": [{"b": 1, "new": 2}]}, ""))
    []
    >>> list(differences({"a": 1, "b": None, "c": [1]}, {"a": True, "c": [1, 2]}, ""))
    ['/a: was 1, is true', '/b: is missing', '/c: was [1], is [1, 2]']
    """
    if isinstance(recorded, dict) and isinstance(actual, dict):
        for key, field in recorded.items():
            if key in actual:
                yield from differences(field, actual[key], f"{path}/{key}")
            else:
                yield f"{path}/{key}: is missing"
    elif isinstance(recorded, list) and isinstance(actual, list) and len(recorded) == len(actual):
        for index, item in enumerate(recorded):
            yield from differences(item, actual[index], f"{path}/{index}")
    elif type(recorded) is not type(actual) or recorded != actual:
        yield f"{path}: was {json.dumps(recorded)}, is {json.dumps(actual)}"
