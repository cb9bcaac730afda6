#!/usr/bin/env python3
"""Checks the test vectors of archives and logs by §9.1 to §9.4 of docs/protocol.md.

    python3 chain/testdata/batches.py chain/record/testdata/batches.json

It needs Python's standard library, and finality.py for §1 to §9 and §12. It gives the verdict of
somebody who has the genesis file. It holds a whole file in memory, to stay close to the text.
"""

import base64
import gzip
import json
import re
import sys
import time
import unicodedata
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

import finality as protocol
from finality import Broken, canonical, has_fields, is_hex, is_integer, require, sha256
from patterns import IGNORE_NAME, covers, excluded, is_gap, patterns_of, without_marks

Object = dict[str, Any]
Difference = dict[str, Any]

SALT = re.compile("[0-9a-f]{32}")
VISIBLE = re.compile(r"[^ \t\r\n]")
NOT_VALID, NOT_PROVED = "NOT VALID", "NOT PROVED YET"
MARK, UTF16_MARKS = b"\xef\xbb\xbf", (b"\xff\xfe", b"\xfe\xff")
GZIP_MARK = b"\x1f\x8b"


class Uncertain(Exception):
    """The file equals an item, but may stand for another one. Or no file is left to compare."""


class Damaged(Exception):
    """Has the line of the receipt file."""


class Cut(Damaged):
    """The receipt file ends in the middle of that line."""


class Grown(Exception):
    """The log goes on after its items. Has the number of lines that equal theirs."""


def load(text: str) -> Any:
    """JSON in any layout, without repeated fields."""

    def unique(pairs: list[tuple[str, Any]]) -> Object:
        require(len(dict(pairs)) == len(pairs), "form")
        return dict(pairs)

    return json.loads(text, object_pairs_hook=unique)


# §9.1 Batches


def check_leaf(leaf: Object) -> None:
    forms = "path salt sha256 size", "line salt", "line_base64 salt", "salt sha256 size"
    require(any(has_fields(leaf, form) for form in forms) and is_hex(leaf["salt"], SALT), "form")
    require(all(isinstance(leaf.get(f, ""), str) for f in ("path", "line", "line_base64")), "form")
    if "sha256" in leaf:
        require(is_hex(leaf["sha256"]) and is_integer(leaf["size"]), "form")
    if "path" in leaf:
        require(all(n not in ("", ".", "..") and "\0" not in n for n in leaf["path"].split("/")), "form")
    if "line_base64" in leaf:
        raw = base64.b64decode(leaf["line_base64"])
        require(base64.b64encode(raw).decode() == leaf["line_base64"], "form")
        require(raw.decode(errors="ignore").encode() != raw, "form")


def bytes_of(leaf: Object) -> bytes:
    """The line in a leaf; nothing if it has only a hash."""
    return leaf["line"].encode() if "line" in leaf else base64.b64decode(leaf.get("line_base64", ""))


def equals(leaf: Object, content: bytes) -> bool:
    if "sha256" in leaf:
        return (leaf["size"], leaf["sha256"]) == (len(content), sha256(content).hex())
    return "erased" in leaf or bytes_of(leaf) == content


def begins(leaf: Object, line: bytes) -> bool:
    """Whether a line begins with the text in a leaf."""
    return "sha256" not in leaf and "erased" not in leaf and line.startswith(bytes_of(leaf))


def root_of(hashes: list[bytes]) -> bytes:
    if len(hashes) == 1:
        return hashes[0]
    left = protocol.split(len(hashes))
    return sha256(b"\1" + root_of(hashes[:left]) + root_of(hashes[left:]))


def nfc(text: str) -> str:
    return unicodedata.normalize("NFC", text)


def same_name(a: str, b: str) -> bool:
    return nfc(a.replace("\u034f", "")) == nfc(b.replace("\u034f", ""))


def paths_of(directory: dict[str, str]) -> dict[str, bytes]:
    """The files of a directory by the paths that their leaves have."""
    entries = {tuple(p.split("/")[:n]) for p in directory for n in range(1, p.count("/") + 2)}

    def name(entry: tuple[str, ...]) -> str:
        same = [e for e in entries if e[:-1] == entry[:-1] and nfc(e[-1]) == nfc(entry[-1])]
        return entry[-1] if len(same) > 1 else nfc(entry[-1])

    def path(names: list[str]) -> str:
        return "/".join(name(tuple(names[: n + 1])) for n in range(len(names)))

    return {path(p.split("/")): text.encode() for p, text in directory.items()}


def lines_of(log: bytes, first: Object) -> list[bytes]:
    if log.startswith(GZIP_MARK) and not bytes_of(first).startswith(GZIP_MARK):
        log = gzip.decompress(log)
    if log.startswith(UTF16_MARKS):
        log = without_marks(log).encode()
    elif "sha256" not in first and not bytes_of(first).startswith(MARK):
        log = log.removeprefix(MARK)
    lines = log.split(b"\n")
    return [line.removesuffix(b"\r") for line in (lines if lines[-1] else lines[:-1])]


def ends_before(data: str, later: Object) -> bool:
    """Whether data is a batch of a log that ends before another, or with its first line."""
    batch = protocol.parse(data)
    is_log = has_fields(batch, "lines root") or has_fields(batch, "after lines previous root")
    return is_log and "after" in later and batch != later and 0 < batch.get("after", 0) + batch["lines"] <= later["after"] + 1


# §9.2 and §9.3 Receipt files


@dataclass
class ReceiptFile:
    genesis: Object
    format: str = ""
    sender: str = ""
    items: list[Object] = field(default_factory=list)
    hashes: list[bytes] = field(default_factory=list)  # since the last batch
    batches: list[str] = field(default_factory=list)
    proved: int = 0  # batches with a receipt
    receipts: list[tuple[int, Object]] = field(default_factory=list)  # with their lines
    number: int = 0  # of the line in the proof of one line
    unended: bool = False  # the last line of the log may go on
    cut: int = 0  # the line in the middle of which the file ends

    def proved_lines(self) -> int:
        if not self.proved or self.format != "lp2p-log/1":
            return 0
        last, following = json.loads(self.batches[self.proved - 1]), self.batches[self.proved :]
        after = json.loads(following[0]).get("after", 0) if following else len(self.items) - len(self.hashes)
        return int(min(last.get("after", 0) + last["lines"], after))

    def add_item(self, item: Object) -> None:
        again = "again" in item
        require(canonical(item.pop("again", 1)) == b"1", "form")
        archive = self.format == "lp2p-archive/1"
        require(not (archive and self.batches), "order")
        if "salt" in item:
            check = item.pop("check", None)
            check_leaf(item)
            leaf_hash = sha256(b"\0" + canonical(item))
            require(check == leaf_hash[:4].hex() and ("path" in item) == archive, "item")
            require(all(i["path"].encode() < item["path"].encode() for i in self.items if "path" in i), "order")
        else:
            require(has_fields(item, "erased") and is_hex(item["erased"]), "form")
            leaf_hash = bytes.fromhex(item["erased"])
        if again:
            require(not self.hashes and len(self.items) > 1, "order")
            before = self.items.pop()
            require("erased" in before if "erased" in item else "sha256" not in item and begins(before, bytes_of(item)), "item")
        self.items.append(item)
        self.hashes.append(leaf_hash)

    def add_batch(self, batch: Object) -> None:
        require(self.hashes, "batch")
        want: Object = {"root": root_of(self.hashes).hex()}
        want["files" if self.format == "lp2p-archive/1" else "lines"] = len(self.hashes)
        if self.batches:
            want.update(after=len(self.items) - len(self.hashes), previous=sha256(self.batches[-1].encode()).hex())
        require(canonical(batch) == canonical(want) and len(self.batches) - self.proved < 64, "batch")
        self.batches.append(canonical(want).decode())
        self.hashes = []

    def add_receipt(self, line: int, receipt: Object) -> None:
        check_parts(receipt, self.genesis)
        data = receipt["transaction"]["data"]
        require(receipt["transaction"]["from"] == self.sender, "sender")
        if self.batches[self.proved : self.proved + 1] == [data]:
            self.proved += 1
        elif self.proved and ends_before(data, json.loads(self.batches[self.proved - 1])):
            return
        else:
            require(self.receipts and self.receipts[-1][1]["transaction"]["data"] == data, "receipt")
        self.receipts.append((line, receipt))

    def add_line(self, line: int, value: Object) -> None:
        if not self.format:
            require(has_fields(value, "format from") and protocol.key_of(value["from"]), "form")
            require(value["format"] in ("lp2p-archive/1", "lp2p-log/1"), "form")
            self.format, self.sender = value["format"], value["from"]
        elif "salt" in value or "erased" in value:
            self.add_item(value)
        elif "root" in value:
            self.add_batch(value)
        else:
            self.add_receipt(line, value)

    def add_proof(self, proof: Object) -> None:
        require(has_fields(proof, "format index leaf proof receipt"), "form")
        check_leaf(proof["leaf"])
        check_parts(proof["receipt"], self.genesis)
        batch = protocol.parse(proof["receipt"]["transaction"]["data"])
        size = batch["files" if "path" in proof["leaf"] else "lines"]
        require(protocol.proven_root(canonical(proof["leaf"]), proof["index"], size, proof["proof"]) == batch["root"], "proof")
        self.format, self.items, self.receipts = proof["format"], [proof["leaf"]], [(1, proof["receipt"])]
        self.number = batch.get("after", 0) + proof["index"] + 1


def values_of(text: str) -> Iterator[tuple[int, Any]]:
    """Each JSON value with the line on which it begins. Nothing else follows it on its last line."""
    at = 0
    while start := VISIBLE.search(text, at):
        line = 1 + text.count("\n", 0, start.start())
        try:
            at = json.JSONDecoder().raw_decode(text, start.start())[1]
            require(not text[at:].partition("\n")[0].strip(" \t\r"), "form")
            yield line, load(text[start.start() : at])
        except (Broken, ValueError) as err:
            raise (Damaged if "\n" in text[start.start() :] else Cut)(line) from err


def is_unended(lines: list[str]) -> bool:
    """Whether the last item has the mark. lines are those of the receipt file from that item on."""
    return lines[0].startswith("\t") and not any(line.startswith("\t") and not line.strip(" \t\r") for line in lines)


def read(text: str, genesis: Object) -> ReceiptFile:
    file, text, line, last_item = ReceiptFile(genesis), text.removeprefix("\ufeff"), 1, 1
    try:
        for line, value in values_of(text):
            if not file.format and "leaf" in value:
                file.add_proof(load(text))
                return file
            last_item = line if "salt" in value or "erased" in value else last_item
            file.add_line(line, value)
        require(file.format == "lp2p-log/1" or file.receipts or file.batches, "receipt")
    except Cut as cut:
        if file.format == "lp2p-log/1":
            file.cut = cut.args[0]
        elif file.receipts or not file.batches:
            raise
    except (Broken, ValueError, KeyError, TypeError) as err:
        raise Damaged(line) from err
    file.unended = is_unended(text.split("\n")[last_item - 1 :])
    return file


# §9 and §12.8 Receipts


def check_parts(receipt: Object, genesis: Object) -> None:
    """The five checks of §9."""
    header, tip, t = receipt["header"], receipt["tip"], receipt["transaction"]
    protocol.check_header(genesis, header)
    protocol.check_header(genesis, tip)
    protocol.check_transaction(genesis, t)
    require(receipt["history_size"] == tip["height"] > header["height"] and receipt["tx_count"] == header["tx_count"], "proof")
    require(protocol.proven_root(canonical(t), receipt["tx_index"], header["tx_count"], receipt["tx_proof"]) == header["tx_root"], "proof")
    root = protocol.proven_root(bytes.fromhex(header["hash"]), header["height"], tip["height"], receipt["history_proof"])
    require(root == tip["history_root"], "proof")


def verdict_on(receipt: Object, genesis: Object, options: dict[str, str]) -> str:
    chain, t, tip = protocol.genesis_block(genesis)["hash"], receipt["transaction"], receipt["tip"]
    signed = canonical({k: v for k, v in t.items() if k != "signature"} | {"chain": chain})
    if not protocol.signed_by(t["from"], t["signature"], signed) or options.get("from", t["from"]) != t["from"]:
        return NOT_VALID
    if min(receipt["header"]["timestamp"], tip["timestamp"]) <= genesis["timestamp"]:
        return NOT_VALID
    if options.get("trust", tip["hash"]) != tip["hash"]:
        return NOT_PROVED
    unnamed = options.get("subject") not in (None, sha256(canonical(t)).hex())  # only a node knows a name
    if "finality" not in receipt:
        return f"VALID by block {tip['height']}" if "trust" in options and not unnamed else NOT_PROVED
    try:
        protocol.check_receipt(receipt, genesis, chain, [])
    except Broken:
        return NOT_VALID
    date = time.gmtime(-(-(tip["timestamp"] + 10_000) // 1000))
    return NOT_PROVED if unnamed else time.strftime(f"VALID by {date.tm_mday} %b %Y %H:%M:%S UTC", date)


# §9.4 The verdict. A comparison returns the differences, or None for one that has no name.


def compare_directory(items: list[Object], files: dict[str, bytes]) -> list[Difference]:
    leaves, found = {item["path"]: item for item in items if "path" in item}, []
    for path in sorted(set(leaves) | set(files), key=str.encode):
        if path not in files or path not in leaves or not equals(leaves[path], files[path]):
            change = "missing" if path not in files else "changed" if path in leaves else "new"
            found.append({"change": change, "path": path})
    for gone in [d for d in found if d["change"] == "missing"]:
        for new in [d for d in found if d["change"] == "new"]:
            if gone in found and same_name(gone["path"], new["path"]) and equals(leaves[gone["path"]], files[new["path"]]):
                found = [d for d in found if d not in (gone, new)]
    return found


def compare_archive(items: list[Object], files: dict[str, bytes], options: dict[str, str]) -> list[Difference]:
    patterns = patterns_of(files.get(IGNORE_NAME, b"")) + ([options["exclude"]] if "exclude" in options else [])
    leaves = [item for item in items if "path" in item and not excluded(patterns, item["path"])]
    gaps, proved = [leaf for leaf in leaves if is_gap(leaf)], [leaf for leaf in leaves if not is_gap(leaf)]
    found = compare_directory(proved, {path: files[path] for path in files if not excluded(patterns, path)})
    if not found and not proved:
        raise Uncertain
    return [d | {"change": "left_out"} if any(covers(gap, d["path"]) for gap in gaps) else d for d in found]


def compare_file(items: list[Object], path: str, content: bytes, name: str) -> list[Difference] | None:
    leaves = [item for item in items if "path" in item]
    same = [leaf["path"] for leaf in leaves if equals(leaf, content)]
    path = name or path
    fit = [leaf["path"] for leaf in leaves if nfc("/" + path).endswith(nfc("/" + leaf["path"]))]
    if not fit:
        return [] if same else None
    best = max(fit, key=lambda p: (p.count("/"), ("/" + path).endswith("/" + p)))
    if best in same:
        return []
    shorter = any(p in same and p.count("/") < best.count("/") for p in fit)
    namesake = "/" not in best and any("/" in p and same_name(p.rpartition("/")[2], best) for p in same)
    if not name and (shorter or namesake):
        raise Uncertain
    return [{"change": "changed", "path": best}]


def kind_of_change(items: list[Object], lines: list[bytes]) -> str:
    if not lines:
        return "missing"
    for count in 3, 1:
        for d in range(1, max(len(items), len(lines)) + 1):
            for change, i, j in ("changed", d, d), ("missing", d, 0), ("new", 0, d):
                a, b = items[i : i + count], lines[j : j + count]
                ends = len(items) - i == len(lines) - j >= 0
                if (len(a) == len(b) == count or ends) and all(map(equals, a, b)):
                    return change
    return "changed"


def compare_log(items: list[Object], lines: list[bytes], unended: bool) -> list[Difference]:
    for n, item in enumerate(items):
        if n < len(lines) and equals(item, lines[n]):
            continue
        if unended and len(items) == n + 1 <= len(lines) and begins(item, lines[n]):
            raise Grown(n)
        return [{"change": kind_of_change(items[n:], lines[n:]), "line": n + 1}]
    if len(lines) > len(items):
        raise Grown(len(items))
    return []


def compare(file: ReceiptFile, vector: Object) -> list[Difference] | None:
    first = file.items[0] if file.items else {}
    is_archive, is_log = file.format == "lp2p-archive/1", file.format == "lp2p-log/1"
    options = vector.get("options", {})
    if "name" in options and not is_archive and "path" not in first or "text" in options and is_log:
        raise Uncertain  # a log has neither a path nor a single text
    if "name" in options and not any(same_name(item.get("path", ""), options["name"]) for item in file.items if not is_gap(item)):
        return None
    if "text" in options:
        return [] if file.format == "lp2p-item/1" and "path" not in first and equals(first, options["text"].encode()) else None
    if "directory" in vector:
        files = paths_of(vector["directory"])
        if is_archive:
            return compare_archive(file.items, files, options)
        return compare_directory(file.items, {p: files[p] for p in files if p == first["path"]}) if "path" in first else None
    if "content" not in vector:
        return []
    content = base64.b64decode(vector["content"]["base64"])
    if is_archive:
        return compare_file(file.items, vector["content"]["path"], content, options.get("name", ""))
    if is_log:
        return compare_log(file.items, lines_of(content, first), file.unended)
    if "path" in first:
        return [] if equals(first, content) else [{"change": "changed", "path": first["path"]}]
    line = lines_of(content, first if file.number == 1 else {})[file.number - 1 : file.number]
    return [] if line and equals(first, line[0]) else [{"change": "changed" if line else "missing", "line": file.number}]


def is_unaccepted(file: ReceiptFile, vector: Object) -> bool:
    """Whether erased items or a restart concern what is compared, and the user has not accepted them."""
    options = vector.get("options", {})
    kept = [item for item in file.items if "erased" not in item]
    found = set()
    if kept and "path" not in kept[0] and kept[0]["salt"].startswith(b"lost".hex()):
        found.add("log_restarted")
    if len(kept) < len(file.items) and not is_intact_file(kept, vector):
        found.add("erased")
    return bool(found - set(options.get("accept", "").split(",")))


def is_intact_file(items: list[Object], vector: Object) -> bool:
    """Whether one file is compared, and equals an item of an archive that has its name or the required path."""
    if "content" not in vector:
        return False
    name = vector.get("options", {}).get("name", vector["content"]["path"]).rpartition("/")[2]
    content = base64.b64decode(vector["content"]["base64"])
    return any("path" in item and same_name(item["path"].rpartition("/")[2], name) and equals(item, content) for item in items)


def judge(vector: Object, genesis: Object) -> tuple[str, list[Difference], int, int]:
    """The verdict, the differences, the erased items and the damaged line."""
    try:
        file = read(vector["receipt"], genesis)
        for line, receipt in file.receipts[:-1]:
            if file.format == "lp2p-log/1" and verdict_on(receipt, genesis, {}) == NOT_VALID:
                raise Damaged(line)
    except Damaged as damage:
        return NOT_VALID, [], 0, damage.args[0]
    erased = sum("erased" in item for item in file.items)
    verdict = verdict_on(file.receipts[-1][1], genesis, vector.get("options", {})) if file.receipts else NOT_PROVED
    if verdict == NOT_VALID or erased and "complete" in vector.get("options", {}):
        return NOT_VALID, [], erased, 0
    if erased and erased == len(file.items):
        verdict = NOT_PROVED
    unaccepted = is_unaccepted(file, vector)
    try:
        differences = compare(file, vector)
    except Uncertain:
        return NOT_VALID if unaccepted else NOT_PROVED, [], erased, 0
    except Grown as grown:
        if unaccepted:
            return NOT_VALID, [], erased, file.cut
        if erased and erased == len(file.items):  # no line is proved
            return NOT_PROVED, [], erased, 0
        return f"{NOT_PROVED} after line {min(grown.args[0], file.proved_lines())}", [], erased, file.cut
    if unaccepted:
        return NOT_VALID, differences or [], erased, file.cut
    if differences and all(d["change"] == "left_out" for d in differences):
        return NOT_PROVED, differences, erased, 0
    if differences != []:
        return NOT_VALID, differences or [], erased, 0
    last = json.loads(file.batches[file.proved - 1]) if file.proved else {}
    if file.proved_lines() < last.get("after", 0) + last.get("lines", 0):  # its last line has become longer
        return f"{NOT_PROVED} after line {file.proved_lines()}", [], erased, file.cut
    return NOT_PROVED if file.cut or file.hashes or file.proved < len(file.batches) else verdict, [], erased, file.cut


def main() -> int:
    with open(sys.argv[1], encoding="utf-8") as f:
        vectors = json.load(f)
    wrong = 0
    for v in vectors["vectors"]:
        grown = f" after line {v['proved_lines']}" if "proved_lines" in v else ""
        want = v["want"]["genesis"] + grown, v.get("differences", []), v.get("erased", 0), v.get("damaged_line", 0)
        if (got := judge(v, vectors["genesis"])) != want:
            wrong += 1
            print(f"{v['name']}: want {want}, got {got}")
    print(f"{len(vectors['vectors']) - wrong} of {len(vectors['vectors'])} vectors agree")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
