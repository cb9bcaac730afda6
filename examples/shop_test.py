"""Test shop.py on a development chain. The program lp2pnode has to be in PATH.

    python3 shop_test.py
"""

import contextlib
import json
import pathlib
import re
import sqlite3
import subprocess
import sys
import tempfile
import unittest
from typing import Any

SHOP = pathlib.Path(__file__).with_name("shop.py")


class ShopTest(unittest.TestCase):
    """Each test has a chain of its own, whose blocks come only from chain mine. Bob is the shop."""

    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.dir = pathlib.Path(directory.name)
        self.start_node()

    def start(self, *command: object) -> "subprocess.Popen[str]":
        process = subprocess.Popen([str(word) for word in command], stdout=subprocess.PIPE, text=True)
        self.addCleanup(process.__exit__, None, None, None)
        self.addCleanup(process.terminate)
        return process

    def read_line(self, process: "subprocess.Popen[str]") -> str:
        assert process.stdout
        line = process.stdout.readline()
        self.assertTrue(line, f"{process.args!r} has ended")
        return line.strip()

    def start_node(self, name: str = "chain") -> None:
        self.chain = self.dir / name
        self.node = self.start("lp2pnode", "--dev", "--mine=false", "--data-dir", self.chain, "--log-level", "error")
        banner = ""
        while "export" not in banner:
            banner += self.read_line(self.node) + "\n"
        self.url = re.findall(r"http://\S+", banner)[0]

    def start_shop(self) -> "subprocess.Popen[str]":
        address = self.lp2pnode("account", "bob")["address"]
        return self.start(sys.executable, SHOP, self.url, address, self.dir / "shop.db")

    def lp2pnode(self, *words: object) -> Any:
        command = ["lp2pnode", *map(str, words), "--json", "--data-dir", str(self.chain)]
        output = subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout
        return json.JSONDecoder().raw_decode(output)[0]

    def pay(self, amount: int, text: str, payer: str = "alice") -> None:
        self.lp2pnode("send", "bob", amount, "--text", text, "--key", payer)

    def mine(self, blocks: int, *flags: object) -> None:
        self.lp2pnode("chain", "mine", "--blocks", blocks, *flags)

    def books(self) -> list[tuple[int, str]]:
        with contextlib.closing(sqlite3.connect(self.dir / "shop.db")) as books:
            return books.execute("SELECT amount, text FROM payments ORDER BY amount").fetchall()

    def test_double_spend_is_undone(self) -> None:
        shop = self.start_shop()
        self.pay(30, "order 1")
        self.mine(6)
        self.assertEqual(self.read_line(shop), "paid 30 for 'order 1'")
        self.mine(7, "--parent", 0)
        self.assertEqual(self.read_line(shop), "reverted 30 for 'order 1'")
        rival = self.dir / "rival.jsonl"
        self.lp2pnode("send", "carol", 30, "--key", "alice", "--nonce", 0, "--fee", 1, "--out", rival)
        self.lp2pnode("chain", "submit", rival)
        self.pay(5, "order 2", payer="carol")
        self.mine(6)
        self.assertEqual(self.read_line(shop), "paid 5 for 'order 2'")
        self.assertEqual(self.books(), [(5, "order 2")])

    def test_payment_counts_once_after_a_reorg_while_both_were_stopped(self) -> None:
        shop = self.start_shop()
        self.pay(30, "order 1")
        self.mine(6)
        self.read_line(shop)
        shop.kill()
        shop.wait()
        self.mine(7, "--parent", 0)
        self.mine(6)
        self.pay(5, "too new")
        self.mine(5)
        self.node.terminate()
        self.node.wait()
        self.start_node()
        shop = self.start_shop()
        self.assertEqual(self.read_line(shop), "reverted 30 for 'order 1'")
        self.assertEqual(self.read_line(shop), "paid 30 for 'order 1'")
        self.assertEqual(self.books(), [(30, "order 1")])


if __name__ == "__main__":
    unittest.main()
