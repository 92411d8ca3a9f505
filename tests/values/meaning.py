"""Decides whether a stored value means the same as the one that was sent. Shares no code with Hermod."""

import base64
import decimal
import json
import re
import struct
import uuid
from dataclasses import dataclass
from datetime import date
from decimal import Decimal
from enum import Enum

decimal.DefaultContext.prec = decimal.getcontext().prec = 2000

Kind = Enum("Kind", "BOOLEAN NUMBER SINGLE DOUBLE TEXT PADDED BYTES MOMENT TIME UUID JSON ARRAY")
NUMERIC = (Kind.BOOLEAN, Kind.NUMBER, Kind.SINGLE, Kind.DOUBLE)
TEXTUAL = (Kind.TEXT, Kind.PADDED)

DAY = 86_400
BOOLEANS = {"true": "1", "t": "1", "yes": "1", "false": "0", "f": "0"}
JSON_NUMBER = r"-?(0|[1-9]\d*)(\.\d+)?([eE][-+]?\d+)?"
NUMERIC_TEXT = rf"{JSON_NUMBER}|\.\d+|NaN|-?[Ii]nfinity|true|false|yes"
MOMENT = r"(\d{4,})-(\d\d)-(\d\d)(?:[T ]([\d:.]+))?(?:Z|([-+][\d:]+))?( BC)?"


@dataclass(frozen=True)
class Value:
    """Bytes are in hexadecimal. A moment is in ISO 8601, or `@` and seconds since 1970."""

    kind: Kind
    text: str

    def __str__(self) -> str:
        return f"{self.kind.name.lower()} {self.text[:60]!r}"


def is_same(sent: Value, stored: Value) -> bool:
    try:
        return sent == stored or compare(sent, stored)
    except (ValueError, ArithmeticError):
        return False


def compare(sent: Value, stored: Value) -> bool:
    kinds = {sent.kind, stored.kind}
    if sent.kind == Kind.BYTES:
        # JSON has no bytes, and base64 is its notation for them.
        if stored == Value(Kind.JSON, f'"{base64.b64encode(bytes.fromhex(sent.text)).decode()}"'):
            return True
        return is_same(decoded(sent), stored)
    if stored.kind == Kind.BYTES:
        return is_same(sent, decoded(stored))
    if stored.kind == Kind.ARRAY:
        return all(is_same(*pair) for pair in elements(sent, stored))
    if Kind.JSON in kinds:
        scalars = (scalar(sent), scalar(stored))
        if len(kinds) == 2 and scalars != (sent, stored) and is_same(*scalars):
            return True
        return document(sent.text) == document(stored.text)
    if kinds <= set(TEXTUAL):
        return Kind.PADDED in kinds and sent.text.rstrip(" ") == stored.text.rstrip(" ")

    if stored.kind == Kind.MOMENT and re.fullmatch(r"-?\d{9,}" if sent.kind in TEXTUAL else JSON_NUMBER, sent.text):
        return unix_time(Decimal(sent.text)) == quantity(stored)
    if sent.kind in TEXTUAL:
        # A number cannot keep the spelling of `007`, `+7` or ` 7`.
        if stored.kind in NUMERIC and not re.fullmatch(NUMERIC_TEXT, sent.text):
            return False
        return is_same(Value(Kind.NUMBER if stored.kind in NUMERIC else stored.kind, sent.text), stored)
    if stored.kind in TEXTUAL:
        return is_same(sent, Value(sent.kind, stored.text))

    if kinds <= set(NUMERIC):
        return bool(readings(sent) & readings(stored))
    if kinds == {Kind.UUID}:
        return uuid.UUID(sent.text) == uuid.UUID(stored.text)
    return len(kinds) == 1 and quantity(sent) == quantity(stored)


def is_rounded(sent: Value, stored: Value, step: Decimal) -> bool:
    """Returns whether a value has moved by less than `step` or to the nearest float, or lost trailing spaces."""
    try:
        if stored.kind == Kind.ARRAY:
            return all(is_same(*pair) or is_rounded(*pair, step) for pair in elements(sent, stored))
        if stored.kind == Kind.JSON:
            return bool(json.loads(sent.text, parse_float=single) == json.loads(stored.text, parse_float=single))

        text = (decoded(sent) if sent.kind == Kind.BYTES else scalar(sent)).text
        if stored.kind in TEXTUAL:
            return text.rstrip(" ") == stored.text.rstrip(" ")
        if stored.kind in (Kind.SINGLE, Kind.DOUBLE):
            return quantity(stored).is_finite() and is_same(Value(stored.kind, text), stored)
        if stored.kind == Kind.MOMENT and re.fullmatch(JSON_NUMBER, text):
            text = f"@{unix_time(Decimal(text))}"

        # MongoDB's decimals have 34 digits, wherever the point is.
        exact = quantity(Value(stored.kind, text))
        return 0 < abs(exact - quantity(stored)) < max(step, abs(exact).scaleb(-33))
    except (ValueError, ArithmeticError):
        return False


def decoded(value: Value) -> Value:
    return Value(Kind.TEXT, bytes.fromhex(value.text).decode())


def document(text: str) -> object:
    """Parses JSON. Numbers are exact, and wrapped so that 1 does not equal `true`."""
    return json.loads(text, parse_int=lambda digits: (Decimal(digits),), parse_float=lambda digits: (Decimal(digits),))


def scalar(value: Value) -> Value:
    """Returns the string, Boolean or number that a JSON value is, or else the value itself."""
    match document(value.text) if value.kind == Kind.JSON else None:
        case str(text):
            return Value(Kind.TEXT, text)
        case bool():
            return Value(Kind.BOOLEAN, value.text)
        case tuple():
            return Value(Kind.NUMBER, value.text)
    return value


def elements(sent: Value, stored: Value) -> list[tuple[Value, Value]]:
    """Pairs the elements and brackets of two arrays. Unlike a document, an array converts its elements."""

    def tokens(array: Value) -> list[Value]:
        found = re.findall(r'"(?:\\.|[^"])*"|[][]|[^][, ]+', array.text)
        return [Value(Kind.TEXT, token) if token in "[]" else scalar(Value(Kind.JSON, token)) for token in found]

    return list(zip(tokens(sent), tokens(stored), strict=True))


def single(text: str) -> float:
    return float(struct.unpack("f", struct.pack("f", float(text)))[0])


def readings(value: Value) -> set[Decimal | str]:
    """A float stands both for its exact binary value and for the shortest decimal that identifies it."""
    number = quantity(value)
    if not number.is_finite():
        return {str(number)}
    if value.kind == Kind.DOUBLE:
        return {Decimal(float(number)), Decimal(repr(float(number)))}
    if value.kind == Kind.SINGLE:
        exact = single(value.text)
        decimals = (f"{exact:.{digits}e}" for digits in range(9))
        return {Decimal(exact), Decimal(next(text for text in decimals if single(text) == exact))}
    return {number}


def quantity(value: Value) -> Decimal:
    """Returns a number itself, and a time or a moment in seconds."""
    if value.kind == Kind.TIME:
        if ":" not in value.text:
            raise ValueError("not a time")
        return clock_seconds(value.text)
    if value.kind == Kind.MOMENT:
        return epoch_seconds(value.text)
    return Decimal(BOOLEANS.get(value.text, value.text))


def clock_seconds(text: str) -> Decimal:
    parts = zip(text.lstrip("+-").split(":"), (3600, 60, 1), strict=False)
    seconds = Decimal(sum(Decimal(part) * unit for part, unit in parts))
    return -seconds if text.startswith("-") else seconds


def epoch_seconds(text: str) -> Decimal:
    if text.startswith("@") or text.lower().endswith("infinity"):
        return Decimal(text.removeprefix("@"))
    match = re.fullmatch(MOMENT, text)
    if not match:
        raise ValueError("not a date")
    if text.startswith("0000-00-00"):
        # MySQL's zero date precedes all others.
        return Decimal("-1e30")

    # Python's years end at 9999, but the calendar repeats every 400.
    cycles, year = divmod((1 - int(match[1]) if match[6] else int(match[1])) - 2000, 400)
    days = (date(2000 + year, int(match[2]), int(match[3])) - date(1970, 1, 1)).days + cycles * 146_097
    return days * DAY + clock_seconds(match[4] or "0") - clock_seconds(match[5] or "0")


def unix_time(number: Decimal) -> Decimal:
    """Source: the manual of the `postgres` sink, "Type conversion"."""
    return number.scaleb(-3 * sum(abs(number) >= 10**digits for digits in (11, 14, 17)))
