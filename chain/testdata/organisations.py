#!/usr/bin/env python3
"""Checks the test vectors of organisations by §12.11 and §12.12 of docs/protocol.md.

    organisations.py [organisations.json]

It was written from that page alone. It needs Python's standard library, and finality.py for the
sections before. Each vector that it disagrees with is in the output, and the exit code is then 1.
"""

from __future__ import annotations

import copy
import json
import re
import sys
from collections.abc import Callable, Iterator
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

import finality

protocol: Any = finality  # It has no annotations.
Object = dict[str, Any]
Comparison = tuple[str, Any, Any]  # a name, what the vectors say, what this program says

require: Callable[[object, str], None] = protocol.require
canonical: Callable[[object], bytes] = protocol.canonical
has_fields: Callable[[object, str], bool] = protocol.has_fields
says: Callable[..., str | None] = protocol.says
REGISTER: str = protocol.REGISTER

NAME = re.compile(r"[a-z0-9]([a-z0-9.-]{0,46}[a-z0-9])?")
MAX_ORGANISATIONS = 1000
VALID, NOT_VALID, NOT_PROVED = "valid", "not valid", "not proved yet"


# §12.11 Genesis, requests and the form of orders


def is_name(value: object) -> bool:
    return isinstance(value, str) and NAME.fullmatch(value) is not None


def is_key(value: object) -> bool:
    return protocol.key_of(value) is not None and value != REGISTER


def is_signature(value: object) -> bool:
    return bool(protocol.is_hex(value, protocol.SIGNATURE))


def is_height(value: object) -> bool:
    return bool(protocol.is_integer(value, 1))


def without(value: Object, field: str) -> Object:
    return {k: v for k, v in value.items() if k != field}


def check_genesis(g: Object) -> None:
    protocol.check_genesis(without(g, "organisations"))
    if "organisations" not in g:
        return
    names = g["organisations"]
    require("validators" in g and g["consensus"] in ("pow", "authority"), "form")
    require(isinstance(names, dict) and 1 <= len(names) <= MAX_ORGANISATIONS, "form")
    require(all(is_name(name) and is_key(key) for name, key in names.items()), "form")
    require(len(set(names.values())) == len(names), "form")


def request_bytes(chain: str, name: str) -> bytes:
    return canonical({"chain": chain, "organisation": name})


def is_request(chain: str, name: str, key: str, signature: str) -> bool:
    return bool(protocol.signed_by(key, signature, request_bytes(chain, name)))


def is_request_line(chain: str, line: str) -> bool:
    if line.count(":") != 2:
        return False
    name, key, signature = line.split(":")
    return is_name(name) and is_key(key) and is_signature(signature) and is_request(chain, name, key, signature)


ORDERS = (
    "add organisation signature",
    "administrator organisation signature",
    "remove",
    "revoke",
    "revoke stolen_since",
)
FIELDS: dict[str, Callable[[object], bool]] = {
    "add": is_key,
    "administrator": is_key,
    "organisation": is_name,
    "remove": is_name,
    "revoke": is_key,
    "signature": is_signature,
    "stolen_since": is_height,
}


def order_in(t: Object) -> Object | None:
    """The order of §12.11 that a transaction has the form of, if any."""
    if t["to"] != REGISTER or says(protocol.parse, t["data"]):
        return None
    order: Object = protocol.parse(t["data"])
    if any(has_fields(order, form) for form in ORDERS) and all(FIELDS[f](v) for f, v in order.items()):
        return order
    return None


# §12.11 State


@dataclass
class Key:
    organisation: str
    state: str
    added: int
    revoked: int = 0
    stolen_since: int = 0


class State:
    """The state after a block, in the shape that finality.Chain needs."""

    def __init__(self, g: Object, chain: str) -> None:
        self.chain = chain
        self.base: Any = protocol.State(g)  # accounts, V and the ballots of §12.2
        self.organisations: dict[str, str] = dict(g.get("organisations", {}))
        self.ballots: dict[str, tuple[str, str]] = {}
        self.keys = {key: Key(name, "administrator", 0) for name, key in self.organisations.items()}

    @property
    def validators(self) -> dict[str, int]:
        return dict(self.base.validators)

    def copy(self) -> State:
        return copy.deepcopy(self)

    def execute(self, block: Object) -> None:
        for t in block["transactions"]:
            self.apply(t, block["height"])
        self.base.execute(block | {"transactions": []})
        self.base.credit(block["miner"], sum(t["fee"] for t in block["transactions"]))

    def apply(self, t: Object, height: int) -> None:
        require(not self.organisations or self.may_send(t), "writer")
        sender = self.base.account(t["from"])
        require(t["nonce"] == sender[1], "nonce")
        require(t["amount"] + t["fee"] <= sender[0], "balance")
        sender[0] -= t["amount"] + t["fee"]
        sender[1] += 1
        if t["to"]:
            self.base.credit(t["to"], t["amount"])
        if self.organisations and (order := order_in(t)):
            require(t["amount"] == 0, "register")
            self.order(t["from"], order, height)
        elif t["to"] == REGISTER:
            before = self.validators
            self.base.order(t, height)
            if self.validators != before:
                self.ballots = {}

    def may_send(self, t: Object) -> bool:
        key = self.keys.get(t["from"])
        if key and key.state in ("administrator", "writer") and self.organisations[key.organisation]:
            return True
        return t["from"] in self.validators and t["to"] == REGISTER

    def order(self, sender: str, order: Object, height: int) -> None:
        if "add" in order:
            require(self.organisations.get(order["organisation"]) == sender, "register")
            key = self.claim(order["add"], order, height)
            require(key.state == "proposed", "register")
            key.state = "writer"
        elif "revoke" in order:
            self.revoke(sender, order["revoke"], order.get("stolen_since", 0), height)
        elif "administrator" in order:
            name, address = order["organisation"], order["administrator"]
            require(self.organisations.get(name) != "", "register")
            require(name in self.organisations or len(self.organisations) < MAX_ORGANISATIONS, "register")
            key = self.claim(address, order, height)
            earlier = self.base.account(address)[1] - (address == sender)
            require(key.state == "proposed" or (key.state != "administrator" and earlier == 0), "register")
            self.vote(sender, name, address, height)
        else:
            require(self.organisations.get(order["remove"]), "register")
            self.vote(sender, order["remove"], "", height)

    def claim(self, address: str, order: Object, height: int) -> Key:
        """The key of an order with a request, which belongs to no other name."""
        name = order["organisation"]
        key = self.keys.setdefault(address, Key(name, "proposed", height))
        require(key.organisation == name, "register")
        require(is_request(self.chain, name, address, order["signature"]), "register")
        return key

    def revoke(self, sender: str, address: str, since: int, height: int) -> None:
        require(address in self.keys, "register")
        key = self.keys[address]
        require(self.organisations.get(key.organisation) == sender, "register")
        if since:
            require(key.state in ("writer", "retired", "stolen") and key.stolen_since != since, "register")
        else:
            require(key.state in ("writer", "stolen"), "register")
        if key.state == "writer":
            key.revoked = height
        key.state, key.stolen_since = "stolen" if since else "retired", since

    def vote(self, sender: str, name: str, address: str, height: int) -> None:
        ballot = name, address
        require(sender in self.validators and self.ballots.get(sender) != ballot, "register")
        self.ballots[sender] = ballot
        if not protocol.is_quorum(self.validators, [v for v, b in self.ballots.items() if b == ballot]):
            return
        if address:
            if former := self.organisations.get(name):
                self.keys[former].state, self.keys[former].revoked = "retired", height
            self.keys[address] = Key(name, "administrator", self.keys[address].added)
        self.organisations[name] = address
        self.ballots = {v: b for v, b in self.ballots.items() if b[0] != name}

    def recover(self, recovery: Object) -> None:
        self.base.recover(recovery)
        self.ballots = {}


def new_chain(g: Object) -> Any:
    """A finality.Chain that executes its blocks with the rules above."""
    check_genesis(g)
    chain, block = protocol.Chain(without(g, "organisations")), protocol.genesis_block(g)
    chain.g, chain.genesis = g, block["hash"]
    chain.known = {block["hash"]: (block, State(g, block["hash"]), [block["hash"]])}
    return chain


# §12.12 The name in a receipt. A failure has the number of the check, or is one of §9 and §12.8.


def check_header(header: Object, g: Object | None) -> None:
    protocol.check_header(g or {"consensus": "authority" if "signature" in header else "pow"}, header)


def proves(root: str, entry: bytes, index: int, size: int, proof: list[str]) -> bool:
    arguments = entry, index, size, proof
    return not says(protocol.proven_root, *arguments) and protocol.proven_root(*arguments) == root


def in_block(part: Object) -> bool:
    header, entry = part["header"], canonical(part["transaction"])
    return proves(header["tx_root"], entry, part["tx_index"], header["tx_count"], part["tx_proof"])


def in_history(part: Object, later: Object) -> bool:
    header = part["header"]
    entry = bytes.fromhex(header["hash"])
    return proves(later["history_root"], entry, header["height"], later["height"], part["history_proof"])


def check_writer(receipt: Object, g: Object | None) -> str:
    """The name in the field writer."""
    writer, t = receipt["writer"], receipt["transaction"]
    require(has_fields(writer, "header history_proof transaction tx_index tx_proof"), "form")
    require(not says(check_header, writer["header"], g), "1")
    require(t["to"] != REGISTER, "2")
    order = order_in(writer["transaction"]) or {}
    require(order.get("add", order.get("administrator")) == t["from"], "3")
    require(in_block(writer), "4")
    if writer["header"] == receipt["header"]:
        require(writer["tx_index"] < receipt["tx_index"] and writer["history_proof"] == [], "5")
    else:
        require(in_history(writer, receipt["header"]), "5")
    name: str = order["organisation"]
    if g:
        chain = protocol.genesis_block(g)["hash"]
        require("organisations" in g and is_request(chain, name, t["from"], order["signature"]), "6")
    return name


def check_receipt(receipt: Object, g: Object | None) -> str:
    """The name of a receipt, or "" if it has none. g is the genesis file, if the verifier has it."""
    header, tip, t = receipt["header"], receipt["tip"], receipt["transaction"]
    check_header(header, g)
    check_header(tip, g)
    require(receipt["history_size"] == tip["height"] and receipt["tx_count"] == header["tx_count"], "proof")
    require(in_block(receipt) and in_history(receipt, tip), "proof")
    if g:
        chain = protocol.genesis_block(g)["hash"]
        protocol.check_transaction(g, t)
        signed = canonical(without(t, "signature") | {"chain": chain})
        require(protocol.signed_by(t["from"], t["signature"], signed), "signature")
        if "finality" in receipt:
            protocol.check_receipt(without(receipt, "writer"), g, chain, [])
    if "writer" in receipt:
        return check_writer(receipt, g)
    names: dict[str, str] = g.get("organisations", {}) if g and t["to"] != REGISTER else {}
    return next((name for name, key in names.items() if key == t["from"]), "")


def confirm(receipt: Object, g: Object | None, wanted: str) -> str:
    """The verdict of a verifier that has to confirm a name, and trusts no hash."""
    if says(check_receipt, receipt, g):
        return NOT_VALID
    if not g:
        return NOT_PROVED
    name = check_receipt(receipt, g)
    if name == wanted:
        return VALID if "finality" in receipt else NOT_PROVED
    if name or "organisations" not in g or receipt["transaction"]["to"] == REGISTER:
        return NOT_VALID
    return NOT_PROVED


# §13 The vectors


def describe(state: State, names: dict[str, str]) -> Object:
    """A state as the vectors have it, with the names of keys in place of addresses."""
    return {
        "ballots": {names[v]: [name, names[key]] for v, (name, key) in state.ballots.items()},
        "keys": {names[address]: list(asdict(key).values()) for address, key in state.keys.items()},
        "organisations": {name: names[key] for name, key in state.organisations.items()},
        "validators": {names[v]: power for v, power in state.validators.items()},
    }


def first_failure(state: State, block: Object) -> int | None:
    """The index of the first transaction that cannot be executed."""
    state = state.copy()
    return next((i for i, t in enumerate(block["transactions"]) if says(state.apply, t, block["height"])), None)


def check_chain(v: Object, names: dict[str, str]) -> Iterator[Comparison]:
    chain = new_chain(v["genesis"])
    yield v["name"] + ", genesis", v["genesis_hash"], chain.genesis
    yield v["name"] + ", state after genesis", v["state"], describe(chain.known[chain.genesis][1], names)
    for b in v["blocks"]:
        why, rule = f"{v['name']}, {b['why']}", says(chain.add, b["canonical"])
        yield why, None, rule
        if rule:
            return
        state = chain.known[json.loads(b["canonical"])["hash"]][1]
        if "recovery" in b:
            state.recover(b["recovery"])
        yield why + ", state", b["state"], describe(state, names)
    for r in v["rejected"]:
        why, block = f"{v['name']}, {r['why']}", json.loads(r["canonical"])
        yield why, r["rule"], says(chain.add, r["canonical"])
        yield why + ", transaction", r["tx_index"], first_failure(chain.known[block["prev_hash"]][1], block)


def check_receipt_vector(v: Object, g: Object) -> Iterator[Comparison]:
    why, receipt = "receipt, " + v["why"], v["receipt"]
    failure = says(check_receipt, receipt, g)
    yield why, v.get("fails"), failure
    yield why + ", name", v["name"], "" if failure else check_receipt(receipt, g)
    for name, verdict in v["confirm"].items():
        yield f"{why}, as {name}", verdict, confirm(receipt, g, name)
        yield f"{why}, as {name} without genesis", v["without_genesis"], confirm(receipt, None, name)


def check_vectors(vectors: Object) -> Iterator[Comparison]:
    names = {key["address"]: key["name"] for key in vectors["keys"]} | {"": ""}
    for v in vectors["genesis_checks"]:
        g = json.loads(v["canonical"])
        got = None if says(check_genesis, g) else protocol.genesis_block(g)["hash"]
        yield "genesis, " + v["why"], (v["valid"], v.get("genesis_hash")), (got is not None, got)
    for v in vectors["requests"]:
        yield "request, " + v["why"], v["valid"], is_request_line(v["genesis_hash"], v["line"])
        if v["valid"]:
            signed = request_bytes(v["genesis_hash"], v["line"].split(":")[0])
            yield "request, " + v["why"] + ", signed bytes", v["signed"], signed.decode()
    for v in vectors["chains"]:
        yield from check_chain(v, names)
    genesis = {v["name"]: v["genesis"] for v in vectors["chains"]}
    for v in vectors["receipts"]:
        yield from check_receipt_vector(v, genesis[v["chain"]])


def main() -> int:
    path = Path(sys.argv[1]) if len(sys.argv) > 1 else Path(__file__).with_suffix(".json")
    comparisons = list(check_vectors(json.loads(path.read_text(encoding="utf-8"))))
    wrong = [(name, want, got) for name, want, got in comparisons if want != got]
    for name, want, got in wrong:
        print(f"{name}:\n\twant {want}\n\tgot  {got}")
    print(f"{len(comparisons) - len(wrong)} of {len(comparisons)} comparisons hold")
    return 1 if wrong or not comparisons else 0


if __name__ == "__main__":
    sys.exit(main())
