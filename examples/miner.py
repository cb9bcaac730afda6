"""Mine blocks for an lp2pnode node, with Python's standard library alone.

    python3 miner.py http://127.0.0.1:9471 --token-file DATA_DIR/api.token [--miner ADDRESS] [--data TEXT] [--blocks N]

Without --token-file, it sends the token in LP2P_TOKEN. Section 4 of docs/protocol.md defines the proof of work.
"""

import argparse
import hashlib
import http.client
import json
import os
import sys
import time
import urllib.error
import urllib.parse
import urllib.request
from typing import Any

Block = dict[str, Any]

RENEW_SECONDS = 1.0  # how long one template is mined, because the tip, the mempool and the difficulty change


def search(block: Block, seconds: float) -> bool:
    """Try nonces for some time. If one is a proof of work, set the block's nonce and hash, and return True."""
    header = {name: value for name, value in block.items() if name not in ("hash", "nonce", "transactions")}
    canonical = json.dumps(header, sort_keys=True, separators=(",", ":"), ensure_ascii=False)
    seal = hashlib.sha256(canonical.encode()).digest()
    target = (2**256 - 1) // block["difficulty"]
    deadline = time.monotonic() + seconds
    nonce = 0
    while time.monotonic() < deadline:
        digest = hashlib.sha256(seal + nonce.to_bytes(8, "big")).digest()
        if int.from_bytes(digest, "big") <= target:
            block["nonce"] = nonce
            block["hash"] = digest.hex()
            return True
        nonce += 1
    return False


class Unavailable(Exception):
    """The node cannot answer at present, so it is worth asking again."""


class Node:
    """The HTTP API of a node."""

    def __init__(self, url: str, token: str) -> None:
        self.url = url.rstrip("/")
        self.token = token
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))  # no proxy may see the token

    def call(self, path: str, body: Any = None) -> Any:
        """Send a GET, or a POST of a body, and return the answer. Exit if the node refuses for good."""
        data = None if body is None else json.dumps(body, ensure_ascii=False).encode()
        request = urllib.request.Request(self.url + path, data, {"Content-Type": "application/json"})
        request.add_unredirected_header("Authorization", "Bearer " + self.token)
        try:
            with self.opener.open(request, timeout=60) as response:
                return json.load(response)
        except urllib.error.HTTPError as error:
            why = detail_of(error)
            if error.code == 429 or error.code >= 500:
                raise Unavailable(why) from error
            if error.code == 404:
                sys.exit(f"{self.url} has no route {path.partition('?')[0]}: check the URL, or upgrade the node")
            sys.exit(f"the node refuses with status {error.code}: {why}")
        except (OSError, http.client.HTTPException) as error:
            raise Unavailable(f"cannot reach the node at {self.url}: {error}") from error
        except ValueError:
            sys.exit(f"the server at {self.url} is not a node, because it does not answer in JSON")


def detail_of(error: urllib.error.HTTPError) -> str:
    """Return the node's explanation of an error, or else the HTTP status."""
    try:
        return str(json.load(error)["detail"])
    except (ValueError, LookupError, TypeError, OSError, http.client.HTTPException):
        return str(error)


def submit(node: Node, block: Block) -> bool:
    """Hand a block to the node, and return whether it has joined the best chain. Exit if it breaks a rule."""
    result = node.call("/v1/blocks", block)
    height, count = block["height"], block["tx_count"]
    if result["best"]:
        noun = "transaction" if count == 1 else "transactions"
        print(f"mined block {height} with {count} {noun}: {block['hash'][:16]}", flush=True)
        return True
    if result["outcome"] in ("stored", "known") or result.get("rule") == "policy":
        print(f"block {height} came too late, because another miner was faster", file=sys.stderr)
    elif result["outcome"] == "refused":
        sys.exit(f"the node refuses block {height}: {result['detail']}")
    else:
        raise Unavailable(f"the node has not stored block {height}: {result['detail']}")
    return False


def mine(node: Node, miner: bytes, note: bytes, blocks: int) -> None:
    """Mine until so many blocks have joined the best chain, or for ever if that number is 0."""
    path = "/v1/template?" + urllib.parse.urlencode({"miner": miner, "data": note})
    mined = 0
    waiting_for = ""
    while blocks == 0 or mined < blocks:
        try:
            block = node.call(path)
            if search(block, RENEW_SECONDS) and submit(node, block):
                mined += 1
            waiting_for = ""
        except Unavailable as error:
            if str(error) != waiting_for:
                waiting_for = str(error)
                print(f"waiting: {waiting_for}", file=sys.stderr)
            time.sleep(RENEW_SECONDS)


def read_token(path: str) -> str:
    """Return the token in a file, or that of the environment if the path is empty."""
    token = os.environ.get("LP2P_TOKEN", "")
    if path:
        try:
            with open(os.path.expanduser(path), "rb") as file:
                raw = file.read()
            token = raw.decode(json.detect_encoding(raw), errors="replace")  # Windows may have saved it as UTF-16.
        except OSError as error:
            sys.exit(f"cannot read the token: {error}")
    token = token.strip()
    if not (token and token.isascii() and token.isprintable()):
        if path:
            sys.exit(f"{path} does not contain a token: pass the file api.token of the node's data directory")
        sys.exit("mining needs the node's API token: pass the file api.token of its data directory as --token-file")
    return token


def main() -> None:
    parser = argparse.ArgumentParser(description="Mine blocks for a node.")
    parser.add_argument("url", help="the node's API, such as http://127.0.0.1:9471")
    parser.add_argument("--token-file", default="", metavar="FILE", help="the file api.token of the node")
    parser.add_argument("--miner", default="", metavar="ADDRESS", help="pay this address instead of the node's choice")
    parser.add_argument("--data", default="", metavar="TEXT", help="a note of up to 256 bytes for each block")
    parser.add_argument("--blocks", type=int, default=0, metavar="N", help="stop after this many blocks")
    args = parser.parse_args()
    if not args.url.startswith(("http://", "https://")):
        sys.exit(f"want a URL such as http://127.0.0.1:9471, got {args.url!r}")
    if args.blocks < 0:
        sys.exit(f"--blocks: want a positive number, got {args.blocks}")
    node = Node(args.url, read_token(args.token_file))
    try:
        status = node.call("/v1/status")
    except (Unavailable, ValueError) as error:  # At the start, a wrong URL is more likely than an outage.
        sys.exit(str(error))
    miner = args.miner or status.get("miner", "")  # For "", the node chooses its miner address.
    mine(node, os.fsencode(miner), os.fsencode(args.data), args.blocks)  # The node checks that the bytes are UTF-8.


if __name__ == "__main__":
    try:
        main()
    except KeyboardInterrupt:
        sys.exit(130)
