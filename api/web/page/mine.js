// The view Mine: a small chain of the user’s own, whose blocks the browser mines. They have the headers of
// real blocks and follow the genesis of this chain, but no node gets them.

import { fromHex, toHex } from "./bytes.js";
import { canonical } from "./canonical.js";
import { fill, h, setText } from "./dom.js";
import { count, duration, plural } from "./format.js";
import { merkleRoot } from "./merkle.js";
import { hashOf, hasSeal, sealOf, targetOf } from "./protocol.js";
import { Sha256 } from "./sha256.js";
import { glyph } from "./ui.js";

/** @typedef {import("./protocol.js").Header} Header */

const NOTES = ["Ann pays Ben 5", "Ben pays Cleo 3", "Cleo pays Ann 2", "Ann pays Cleo 1"];
const ZEROS = [3, 4, 5]; // with which a hash has to begin, to choose from
const SLICE = 10; // ms of work between two drawings

/**
 * Returns the blocks with new links: each has the hash of the one before it, and so a new hash of its own.
 * @param {string} genesis the genesis hash @param {Header[]} blocks
 */
export async function link(genesis, blocks) {
  const hashes = [fromHex(genesis, 32)];
  /** @type {Header[]} */
  const linked = [];
  for (const old of blocks) {
    const b = { ...old, prev_hash: toHex(hashes[hashes.length - 1]), history_root: toHex(await merkleRoot(hashes)) };
    b.hash = toHex(await hashOf(b));
    hashes.push(fromHex(b.hash, 32));
    linked.push(b);
  }
  return linked;
}

/**
 * Tries nonces until the hash of a block proves its work, and returns the number of tries. Meanwhile the
 * block has the nonce with the smallest hash so far.
 * @param {Header} block @param {(tries: number) => void} progress @param {AbortSignal} signal
 */
export async function findNonce(block, progress, signal) {
  const message = new DataView(new ArrayBuffer(64)); // seal ‖ nonce, padded as SHA-256 does: one step of it hashes all
  const bytes = new Uint8Array(message.buffer);
  bytes.set(await sealOf(block));
  message.setUint8(40, 0x80);
  message.setUint16(62, 8 * 40);
  const sha = new Sha256();
  const start = sha.state.slice();
  const limit = Number(targetOf(block.difficulty) >> 224n);
  let best = Infinity;
  let nonce = 0;
  for (;;) {
    for (const until = performance.now() + SLICE; performance.now() < until;) {
      for (const stop = nonce + 100; nonce < stop; nonce++) {
        message.setUint32(36, nonce);
        sha.state.set(start);
        sha.compress(bytes);
        if (sha.state[0] >= best) continue;
        best = sha.state[0];
        block.nonce = nonce;
        block.hash = Array.from(sha.state, (n) => n.toString(16).padStart(8, "0")).join("");
        if (best <= limit && hasSeal(block)) return nonce + 1;
      }
    }
    progress(nonce);
    await new Promise((done) => window.setTimeout(done));
    if (signal.aborted) return nonce;
  }
}

/** @type {import("./main.js").View} */
export async function show({ live, params }, main, _args, signal) {
  const status = live.status;
  if (!status) return;
  const empty = toHex(await merkleRoot([]));
  /** @type {Header[]} */
  let blocks = await link(status.genesis,
    NOTES.map((data, i) => ({
      data, difficulty: 16 ** ZEROS[1], hash: "", height: i + 1, history_root: "", miner: status.peer_id, nonce: 0,
      prev_hash: "", timestamp: params.timestamp + (i + 1) * params.block_interval_ms,
      tx_count: 0, tx_root: empty, version: 1,
    })));
  const said = h("p", { class: "lead", role: "status", id: "said" });
  const zeros = /** @type {HTMLSelectElement} */ (h("select", {
    id: "zeros",
    change: () => change((b) => ({ ...b, difficulty: 16 ** Number(zeros.value) })),
  },
    ZEROS.map((n) =>
      h("option", { value: n, selected: n === ZEROS[1] }, `${n} zeros, ${count(16 ** n)} tries on average`))));

  const cards = blocks.map((b, i) => {
    const text = /** @type {HTMLInputElement} */ (h("input", {
      id: "note" + b.height, value: b.data, maxlength: 60, autocomplete: "off", spellcheck: "false",
      input: () => change((x, at) => (at === i ? { ...x, data: text.value } : x)),
    }));
    const parts = {
      state: h("span", { class: "tag" }),
      before: h("dd", {}),
      nonce: h("dd", {}),
      hash: h("dd", {}),
      header: h("pre", { tabindex: "0" }),
    };
    const button = h("button", { type: "button", id: "mine" + b.height, click: () => mine(i) },
      `Mine block ${b.height}`);
    const element = h("li", { class: "card" },
      h("h2", {}, `Block ${b.height} `, parts.state),
      h("label", { for: text.id }, "Data"),
      text,
      h("dl", {},
        h("dt", {}, "Hash of the block before"),
        parts.before,
        h("dt", {}, "Nonce"),
        parts.nonce,
        h("dt", {}, "Hash"),
        parts.hash),
      button,
      h("details", {}, h("summary", {}, "Whole header"), parts.header));
    return { ...parts, button, element };
  });

  const isValid = (/** @type {number} */ i) => blocks.slice(0, i + 1).every(hasSeal);
  const digits = (/** @type {string} */ hash) => {
    const first = (/^0*/.exec(hash) || [""])[0];
    return [glyph(hash, 22), h("code", {}, h("b", {}, first), hash.slice(first.length))];
  };
  const drawCard = (/** @type {number} */ i) => {
    const [card, b, ok] = [cards[i], blocks[i], isValid(i)];
    card.element.classList.toggle("invalid", !ok);
    card.button.classList.toggle("primary", !ok);
    setText(card.state, ok ? "valid" : "invalid");
    fill(card.before, digits(b.prev_hash));
    setText(card.button, `Mine block ${b.height}`);
    setText(card.nonce, count(b.nonce));
    fill(card.hash, digits(b.hash));
    setText(card.header, canonical(b));
  };
  const draw = () => blocks.forEach((_, i) => drawCard(i));
  const verdict = () => {
    const first = blocks.findIndex((_, i) => !isValid(i));
    if (first < 0) return "All blocks are valid. Change a letter in one of them.";
    if (first === blocks.length - 1) return `Block ${first + 1} is invalid now: its hash has changed.`;
    return `Block ${first + 1} is invalid, because its hash has changed. So are all blocks after it, `
      + "because each contains the hash of the one before.";
  };

  // Each change and each search ends the search before.
  let search = new AbortController();
  const begin = () => {
    search.abort();
    search = new AbortController();
    return search.signal;
  };
  signal.addEventListener("abort", () => search.abort());

  const change = async (/** @type {(b: Header, i: number) => Header} */ f) => {
    const now = begin();
    blocks = blocks.map(f);
    const linked = await link(status.genesis, blocks);
    if (now.aborted) return;
    blocks = linked;
    draw();
    setText(said, verdict());
  };
  const mine = async (/** @type {number} */ last) => {
    const now = begin();
    const since = performance.now();
    let tries = 0;
    for (let i = 0; i <= last; i++) {
      if (hasSeal(blocks[i])) continue;
      setText(said, `Your browser tries nonces for block ${i + 1}.`);
      tries += await findNonce(blocks[i], (n) => {
        drawCard(i);
        setText(cards[i].button, `${count(n)} tries`);
      }, now);
      if (now.aborted) return;
      const linked = await link(status.genesis, blocks);
      if (now.aborted) return;
      blocks = linked;
      draw();
    }
    setText(said,
      (tries > 0 ? `Found after ${plural(tries, "try", "tries")} in ${duration(performance.now() - since)}. ` : "")
        + verdict());
  };

  fill(main,
    h("h1", { tabindex: "-1" }, "Mine a block"),
    h("p", {},
      "Each block contains the hash of the block before it, and its own hash has to begin with zeros. "
        + "A miner finds such a hash only by trying one nonce after another."),
    said,
    h("ol", { class: "own" }, cards.map((c) => c.element)),
    h("p", {}, h("label", { for: "zeros" }, "A hash has to begin with "), zeros),
    h("p", { class: "about" },
      params.consensus === "pow"
        ? "These blocks have the same header as those of this chain, and follow its first block. "
          + "They stay in your browser."
        : "On this chain, validators take turns to sign blocks instead. The blocks here stay in your browser."));
  draw();
  main.addEventListener("shown", () => mine(blocks.length - 1));
}
