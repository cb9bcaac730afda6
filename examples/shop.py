"""Keep the confirmed payments to one address in SQLite, through reorgs, lost connections and restarts.

    python3 shop.py http://127.0.0.1:9471 ADDRESS shop.db

It sends the token in LP2P_TOKEN, if the node needs one.
"""

import http.client
import json
import os
import sqlite3
import sys
import time
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Iterator
from typing import Any

CONFIRMATIONS = 6


def events(url: str, address: str, cursor: str) -> Iterator[tuple[str, str, Any]]:
    """Yield the kind, the cursor and the data of each event of an account after a cursor."""
    query = {"account": address, "confirmations": CONFIRMATIONS, "kinds": "block", "from": cursor}
    request = urllib.request.Request(f"{url}/v1/events?{urllib.parse.urlencode(query)}")
    if token := os.environ.get("LP2P_TOKEN"):
        request.add_header("Authorization", "Bearer " + token)
    with urllib.request.urlopen(request, timeout=60) as stream:  # An idle stream sends a comment every 15 seconds.
        fields: dict[str, str] = {}
        for line in stream:
            if line != b"\n":
                name, _, value = line.decode(errors="replace").removesuffix("\n").partition(": ")
                fields[name] = value
                continue
            if "id" in fields:  # The empty line ends an event. Only those with a cursor matter here.
                yield fields["event"], fields["id"], json.loads(fields["data"])
            fields = {}


def follow(url: str, address: str, books: sqlite3.Connection) -> None:
    """Apply the events after the stored cursor, until the connection ends."""
    stored = books.execute("SELECT cursor FROM cursors WHERE address = ?", [address]).fetchone()
    for kind, cursor, data in events(url, address, stored[0] if stored else "genesis"):
        if kind == "start" and data.get("account") != address:
            sys.exit("the node is too old to follow an account: upgrade it")
        payments = [t for t in data.get("transactions", []) if t["to"] == address]
        with books:  # One transaction stores the payments with the cursor, so a crash cannot separate them.
            if kind == "block":
                books.executemany("INSERT INTO payments VALUES (:id, :from, :to, :amount, :data)", payments)
            elif kind == "revert":
                books.executemany("DELETE FROM payments WHERE id = :id", payments)
            books.execute("REPLACE INTO cursors VALUES (?, ?)", [address, cursor])
        for t in payments:
            print("paid" if kind == "block" else "reverted", t["amount"], "for", repr(t["data"]), flush=True)


def main(url: str, address: str, path: str) -> None:
    books = sqlite3.connect(path)
    books.executescript("""
        PRAGMA journal_mode = WAL;
        PRAGMA synchronous = NORMAL;
        CREATE TABLE IF NOT EXISTS payments (id TEXT PRIMARY KEY, payer TEXT, address TEXT, amount INTEGER, text TEXT);
        CREATE TABLE IF NOT EXISTS cursors (address TEXT PRIMARY KEY, cursor TEXT);
    """)
    while True:
        try:
            follow(url, address, books)
        except (OSError, http.client.HTTPException) as error:
            if isinstance(error, urllib.error.HTTPError) and error.code < 500 and error.code != 429:
                sys.exit(error.read().decode().strip())  # Status 410 means that the node does not know the cursor.
            print(f"cannot read from {url}: {error}", file=sys.stderr)
        time.sleep(1)


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit("usage: shop.py URL ADDRESS DATABASE")
    try:
        main(*sys.argv[1:])
    except KeyboardInterrupt:
        pass
