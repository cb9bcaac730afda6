"""Print the final records of an lp2pnode node, one JSON object a line. It sends the token in LP2P_TOKEN.

    python3 read.py http://127.0.0.1:9471 [--after POSITION] [--follow]
"""

import argparse
import http.client
import json
import os
import re
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from typing import Any

parser = argparse.ArgumentParser(description="Print the final records of a node.")
parser.add_argument("url")
parser.add_argument("--after", default="", metavar="POSITION", help="continue after this position")
parser.add_argument("--follow", action="store_true", help="wait for further records")
args = parser.parse_args()
if not re.fullmatch(r"(\d+:\d+:[0-9a-f]{64})?", args.after):
    sys.exit(f"--after: want a position HEIGHT:INDEX:HASH, got {args.after!r}")


def get(path: str) -> Any:
    """Return the answer of the node. Raise an exception if it is worth asking again, and exit if it is not."""
    request = urllib.request.Request(args.url + path)
    if token := os.environ.get("LP2P_TOKEN"):
        request.add_header("Authorization", "Bearer " + token)
    try:
        with urllib.request.urlopen(request, timeout=60) as response:
            return json.load(response)
    except urllib.error.HTTPError as error:
        if error.code == 429 or error.code >= 500:
            raise
        sys.exit(error.read().decode().strip())


def check_position(position: str, behind: bool) -> None:
    """Make sure that the node's chain has the block of a position, which a recovery may have discarded."""
    height, _, block = position.split(":")
    headers = get(f"/v1/headers?from={height}&limit=1")
    if headers and headers[0]["hash"] == block:
        return
    if behind or not headers:
        raise ConnectionError(f"the node does not have block {height} yet")
    sys.exit(f"the chain no longer has the block of {position}: discard its records, and pass an earlier position")


def final_records(position: str) -> Iterator[dict[str, Any]]:
    after = position.rpartition(":")[0]
    while True:
        page = get(f"/v1/records?whole_texts=true&limit=100&after={after}")
        if position:
            check_position(position, "behind" in page)
        for record in page["records"]:
            if not record["settled"]:
                return
            position = "{height}:{index}:{block}".format(**record)
            yield {**record, "position": position}
        if "next" not in page:
            return
        after = page["next"]


last = args.after
while True:
    try:
        for record in final_records(last):
            print(json.dumps(record), flush=True)  # a real program stores the record and its position together
            last = record["position"]
    except BrokenPipeError:  # nobody reads the output any more
        sys.exit(1)
    except (OSError, http.client.HTTPException) as error:
        print(f"cannot read from {args.url}: {error}", file=sys.stderr)
        if not args.follow:
            sys.exit(1)
    if not args.follow:
        break
    time.sleep(1)
