"""Record a text with an lp2pnode node, then follow the chain until a block has the record.
It sends the token in LP2P_TOKEN.

    pip install cryptography
    python3 record.py http://127.0.0.1:9471 "20.5 °C"
"""

import json, os, sys, urllib.error, urllib.request
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

if len(sys.argv) != 3:
    sys.exit(__doc__)
URL, TEXT, KEY_FILE = sys.argv[1], sys.argv[2], "record.key"
BASE58 = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"


def request(path, body=None):
    headers = {"Content-Type": "application/json"}
    if token := os.environ.get("LP2P_TOKEN"):
        headers["Authorization"] = "Bearer " + token
    try:
        return urllib.request.urlopen(urllib.request.Request(URL + path, body and json.dumps(body).encode(), headers), timeout=60)
    except urllib.error.HTTPError as error:
        sys.exit(json.load(error)["detail"])
    except urllib.error.URLError as error:
        sys.exit(f"no node answers at {URL}: {error.reason}")


def load_key():
    if not os.path.exists(KEY_FILE):  # anybody who has this file can sign as you
        with open(os.open(KEY_FILE, os.O_CREAT | os.O_WRONLY, 0o600), "w") as file:
            file.write(os.urandom(32).hex())
    with open(KEY_FILE) as file:
        return Ed25519PrivateKey.from_private_bytes(bytes.fromhex(file.read()))


def address_of(key):
    public = key.public_key().public_bytes(Encoding.Raw, PublicFormat.Raw)
    number, address = int.from_bytes(bytes.fromhex("002408011220") + public, "big"), ""
    while number:
        number, digit = divmod(number, 58)
        address = BASE58[digit] + address
    return "1" + address  # for the leading zero byte


key = load_key()
status = json.load(request("/v1/status"))
tx = {"amount": 0, "data": TEXT, "fee": 0, "from": address_of(key), "to": ""}
tx["nonce"] = json.load(request("/v1/accounts/" + tx["from"]))["next_nonce"]
# Sign the canonical JSON: sorted fields, no spaces, UTF-8. You can send any JSON.
signed = json.dumps({**tx, "chain": status["genesis"]}, sort_keys=True, separators=(",", ":"), ensure_ascii=False)
tx["signature"] = key.sign(signed.encode()).hex()
print("sent as", json.load(request("/v1/transactions", tx))["id"], flush=True)

# Follow the chain from the block that was the latest before. To continue later without a
# gap, keep the last id and pass it as from.
for line in request(f"/v1/events?from={status['height']}:{status['tip']}"):
    name, _, value = line.decode().rstrip("\n").partition(": ")
    if name == "event":
        event = value
    elif name == "data" and event == "block":
        block = json.loads(value)
        if any(t["signature"] == tx["signature"] for t in block["transactions"]):
            print("block", block["height"], "has the record")
            break
        print("block", block["height"], flush=True)
    elif name == "data" and event == "revert":
        print("block", json.loads(value)["height"], "left the chain", flush=True)
