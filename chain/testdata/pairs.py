#!/usr/bin/env python3
"""Checks the test vectors of rules 2 by §12.13 of docs/protocol.md.

    pairs.py [pairs.json]

It needs Python's standard library, and finality.py for the sections before. The validators of the
vectors never change, and every transaction is an adoption, so it executes nothing else. Each vector
that it disagrees with is in the output, and the exit code is then 1.
"""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any

import finality

protocol: Any = finality  # It has no annotations.
Object = dict[str, Any]


def adoption_bytes(g: Object) -> bytes:
    chain = protocol.genesis_block(g)["hash"]
    return bytes(protocol.canonical({"chain": chain, "rules": 2, "validators": protocol.hash_of(g["validators"])}))


def check_adoption(g: Object, rules: int, t: Object) -> None:
    validators, order = g["validators"], protocol.parse(t["data"], "register")
    protocol.require(protocol.has_fields(order, "rules signatures") and order["rules"] == 2, "register")
    protocol.require(g["consensus"] == "authority" and g["reward"] == 0 and rules == 1, "register")
    protocol.require(t["amount"] == 0 and {t["from"], *order["signatures"]} <= set(validators), "register")
    protocol.require(protocol.is_quorum(validators, order["signatures"]), "register")
    for who, signature in order["signatures"].items():
        protocol.require(protocol.signed_by(who, signature, adoption_bytes(g)), "register")


def check_block(g: Object, rules: int, parent: Object, block: Object) -> None:
    """Checks a block under the rules that are in force after its parent."""
    protocol.check_header(g, {name: value for name, value in block.items() if name != "transactions"})
    protocol.require(block["prev_hash"] == parent["hash"], "prev_hash")
    protocol.require(block["height"] == parent["height"] + 1, "height")
    slot, into_slot = divmod(block["timestamp"] - g["timestamp"], g["block_interval_ms"])
    protocol.require(block["timestamp"] > parent["timestamp"] and (rules == 2 or into_slot == 0), "timestamp")
    owns_slot = block["miner"] == protocol.owner(g["validators"], slot) and into_slot < 2
    owns_pair = block["miner"] == protocol.owner(g["validators"], (block["height"] + 1) // 2)
    protocol.require(owns_slot or rules == 2 and owns_pair, "producer")
    for t in block["transactions"]:
        check_adoption(g, rules, t)


def main() -> int:
    path = Path(sys.argv[1]) if len(sys.argv) > 1 else Path(__file__).with_name("pairs.json")
    vectors = json.loads(path.read_text(encoding="utf-8"))
    g = vectors["genesis"]
    results = [("signed bytes", vectors["signed_bytes"], adoption_bytes(g).decode())]
    after = [(1, protocol.genesis_block(g))]  # the rules and the block, by height
    for block in map(protocol.parse, vectors["blocks"]):
        results.append((f"block {block['height']}", None, protocol.says(check_block, g, *after[-1], block)))
        after.append((2 if block["transactions"] else after[-1][0], block))
    for v in vectors["rejected"]:
        block = protocol.parse(v["canonical"])
        results.append((v["reason"], v["rule"], protocol.says(check_block, g, *after[v["parent"]], block)))
    wrong = [f"{name}: the vectors say {want}, and this program {got}" for name, want, got in results if want != got]
    print(*wrong, f"{len(results) - len(wrong)} of {len(results)} vectors agree", sep="\n")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
