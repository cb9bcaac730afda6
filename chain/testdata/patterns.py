"""The patterns of §9.8 of docs/protocol.md, and the gaps and byte order marks of §9.1, for batches.py."""

import re
import unicodedata
from typing import Any

IGNORE_NAME = ".lp2pignore"


def comparable(text: str) -> str:
    return unicodedata.normalize("NFC", text.replace("\u034f", ""))


def names_of(pattern: str) -> list[str]:
    return comparable(pattern).removesuffix("/").removeprefix("/").split("/")


def is_pattern(text: str) -> bool:
    if len(text.encode()) > 256 or re.search(r"^!|\*\*|[?\[\\\x00-\x1f\x7f-\x9f]", text):
        return False
    return all(name not in ("", ".", "..") for name in names_of(text))


def without_marks(content: bytes) -> str:
    """The text of UTF-8 or marked UTF-16, without up to four byte order marks."""
    if content.startswith(b"\xff\xfe\0\0"):
        raise UnicodeError("UTF-32")
    encoding = {b"\xff\xfe": "utf-16-le", b"\xfe\xff": "utf-16-be"}.get(content[:2], "utf-8")
    return re.sub("^\ufeff{1,4}", "", content.decode(encoding))


def patterns_of(content: bytes) -> list[str]:
    """The patterns of a file; none if it is invalid."""
    try:
        text = without_marks(content)
    except UnicodeError:
        return []
    lines = [line.strip(" \t\r") for line in text.split("\n")]
    found = [line for line in lines if not re.fullmatch(r"(#[^\r]*)?", line)]
    return found if len(content) <= 65536 and len(found) <= 100 and all(map(is_pattern, found)) else []


def matches(pattern: str, path: str) -> bool:
    names = "/".join("[^/]*".join(map(re.escape, name.split("*"))) for name in names_of(pattern))
    above = "" if "/" in pattern.removesuffix("/") else "(.*/)?"
    below = "/.*" if pattern.endswith("/") else "(/.*)?"
    return re.fullmatch(above + names + below, comparable(path), re.DOTALL) is not None


def excluded(patterns: list[str], path: str) -> bool:
    return path != IGNORE_NAME and any(matches(pattern, path) for pattern in patterns)


def is_gap(item: dict[str, Any]) -> bool:
    return "path" in item and item["sha256"] == "0" * 64


def covers(gap: dict[str, Any], path: str) -> bool:
    if gap["size"] == 1 and gap["path"].endswith("/*"):
        return path.startswith(gap["path"][:-1])
    return bool(path == gap["path"])
