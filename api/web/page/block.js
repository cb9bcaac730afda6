// The views of one block, one transaction, and the pool.

import { get, getBytes, NOT_YET } from "./api.js";
import { toHex, utf8 } from "./bytes.js";
import { canonical, decode } from "./canonical.js";
import { fill, h, setText, throttled, update } from "./dom.js";
import { contentOf, reasonOf, unpaidNote } from "./dropped.js";
import { mayArrive, STATES, tracker } from "./follow.js";
import { ago, batchOf, bytes, count, plural, recordOf } from "./format.js";
import { readHash, trimValue } from "./input.js";
import { ownAddress } from "./keys.js";
import { leafHash, merkleRoot, TreeBuilder } from "./merkle.js";
import { minerName, nodeNames, watchNodes } from "./names.js";
import { orderOf } from "./orders.js";
import { hashOf, hasSeal, sealOf, signatureIsValid, targetOf, transactionID } from "./protocol.js";
import { senderLink, sendersOf, stolenTag, transactionTable, txSummary } from "./senders.js";
import { howToFill } from "./stranded.js";
import { ifMined, traits } from "./traits.js";
import {
  accountLink, blockLink, copyable, errorMessage, fact, glyph, hasReceipt, historyLink, minerLink, pagedList, notA,
  saveAs, section, txLink, zoned,
} from "./ui.js";

/** @typedef {import("./api.js").Account} Account */
/** @typedef {import("./protocol.js").Block} Block */
/** @typedef {import("./protocol.js").Transaction} Transaction */

/**
 * Shows the checks that this page makes itself, as one line that opens.
 * @param {Promise<(HTMLElement | false)[]>} made
 */
function checks(made) {
  const summary = h("summary", {}, "Checking…");
  const list = h("ul", { class: "findings" });
  const badge = h("details", { class: "checks" },
    summary,
    h("p", { class: "about" }, "Your browser computed this from the bytes. It does not rely on the node."),
    list);
  made.catch((error) => [finding(false, error.message)]).then((all) => {
    const ok = all.every((x) => x === false || x.classList.contains("valid"));
    badge.classList.add(ok ? "valid" : "invalid");
    if (!ok) badge.setAttribute("open", "");
    setText(summary, ok ? "✓ Checked by this page" : "✗ A check of this page fails");
    fill(list, all);
  });
  return badge;
}

/**
 * One check that this page made itself.
 * @param {boolean} ok
 * @param {string} text
 */
function finding(ok, text) {
  return h("li", { class: ok ? "valid" : "invalid" }, h("b", {}, ok ? "✓" : "✗"), " ", text);
}

/**
 * Checks a block by its bytes.
 * @param {Block} block
 * @param {string} text from which it was parsed
 * @param {AbortSignal} signal
 */
async function findings(block, text, signal) {
  const tree = new TreeBuilder();
  /** @type {string[]} */
  const entries = [];
  for (const t of block.transactions) {
    if (signal.aborted) throw signal.reason;
    const entry = canonical(t, 2); // its depth in the block
    entries.push(entry);
    await tree.add(await leafHash(utf8(entry)));
    if (tree.size % 100 === 0) await new Promise((done) => window.setTimeout(done)); // the page stays responsive
  }
  const root = await (tree.size === 0 ? merkleRoot([]) : tree.root());
  // Reusing the entries avoids one long task that encodes all transactions again.
  const again = canonical({ ...block, transactions: [] })
    .replace('"transactions":[]', () => `"transactions":[${entries.join(",")}]`);
  return [
    finding(again === text, "the bytes are canonical JSON"),
    finding(toHex(await hashOf(block)) === block.hash, "the header hashes to the block’s hash"),
    block.height > 0 && finding(hasSeal(block),
      block.signature ? "the producer has signed the block" : "the hash is below the target, which proves the work"),
    finding(toHex(root) === block.tx_root && block.transactions.length === block.tx_count,
      "the transactions match tx_root"),
  ];
}

/**
 * The fields of the header, with explanations.
 * @param {Block} b
 * @param {string} seal
 * @param {HTMLElement} miner
 */
function headerFacts(b, seal, miner) {
  const maker = ifMined("miner", "producer");
  return h("dl", { class: "fields" },
    fact("height", count(b.height), "The number of blocks before this one."),
    fact("hash", copyable(b.hash),
      "This identifies the block. It is computed from the seal and the nonce."
        + ifMined(" It begins with zeros because small hashes are rare: this is the proof of work.", "")),
    fact("prev_hash",
      b.height === 0
        ? copyable(b.prev_hash)
        : h("a", { class: "hash", href: "#/block/" + b.prev_hash }, glyph(b.prev_hash, 16), h("code", {}, b.prev_hash)),
      b.height === 0
        ? "Genesis has no block before it. This is the hash of the chain’s parameters."
        : "The hash of the block before. It links the blocks to a chain."),
    fact("timestamp", zoned(b.timestamp),
      `The time by the ${maker}’s clock. It must be later than that of the block before.`),
    !traits.byTurns && fact("difficulty", count(b.difficulty),
      "The average number of hashes needed to find the block. "
        + `The hash must be at most ${targetOf(b.difficulty).toString(16).padStart(64, "0").slice(0, 20)}…`),
    !traits.byTurns && fact("nonce", count(b.nonce), "The miner changed this number until the hash was small enough."),
    fact(maker, miner,
      traits.organisations ? "The account that made the block." : "The account that gets the reward and the fees."),
    b.signature !== undefined && fact("signature", copyable(b.signature),
      "The producer’s signature over the hash. On this chain, validators take turns to produce blocks."),
    fact("data", b.data === "" ? h("span", { class: "quiet" }, "empty") : h("span", { class: "text" }, b.data),
      `An optional note by the ${maker}, at most 256 bytes.`),
    fact("tx_count", count(b.tx_count), "The number of transactions in the block."),
    fact("tx_root", copyable(b.tx_root),
      "One hash over all transactions (a Merkle root). "
        + "A short path of hashes proves that a transaction is in the block."),
    fact("history_root", copyable(b.history_root),
      "One hash over all earlier blocks. A short path of hashes proves that a block is among them."),
    fact("version", count(b.version), "The version of the rules."),
    fact("seal", copyable(seal),
      "SHA-256 of the header without hash and nonce. The block’s hash is SHA-256 of the seal followed by the nonce."));
}

/** @type {import("./main.js").View} */
export async function showBlock(app, main, args, signal) {
  const { live } = app;
  const ref = readHash(args[0] || "") || trimValue(args[0] || "");
  if (!/^(\d+|[0-9a-f]{64}|latest)$/.test(ref)) {
    throw notA(ref, "a height or the hash of a block, which has 64 hex digits");
  }
  const raw = await getBytes("/v1/blocks/" + ref);
  /** @type {{text: string, value: Block}} */
  const { text, value: block } = decode(raw);
  const me = live.status?.miner || "";
  const status = h("p", { class: "lead" });
  const next = h("span", {});
  const miner = h("span", {});
  const drawMiner = (/** @type {import("./names.js").NamedNode[]} */ nodes) => { // the field data has the block's text
    update(miner, minerLink(block.miner, minerName({ miner: block.miner }, nodeNames(nodes)), me));
  };
  drawMiner([]);
  const list = h("div", {});
  // The checks of a full block take a moment, so they begin after the view is drawn.
  const shown = new Promise((done) => {
    const whenIdle = () => {
      window.requestIdleCallback?.(done); // Safari has none
      window.setTimeout(done, 200);
    };
    main.addEventListener("shown", () => window.requestAnimationFrame(whenIdle), { once: true });
  });
  fill(main,
    h("h1", { tabindex: "-1" }, glyph(block.hash, 40), `Block ${count(block.height)}`),
    status,
    h("nav", { class: "pager", "aria-label": "Neighbours" },
      block.height > 0 && h("a", { class: "button", href: "#/block/" + block.prev_hash }, "Previous block"),
      next),
    checks(shown.then(() => findings(block, text, signal))),
    section("Header", "Everything in the block except its transactions. The hash is computed from it.",
      headerFacts(block, toHex(await sealOf(block)), miner)),
    section(plural(block.tx_count, "transaction"),
      block.tx_count === 0 ? ifMined("An empty block also adds work to the chain.", "") : "In the order in which they were applied.",
      list),
    h("details", { class: "card" },
      h("summary", {}, `Canonical JSON, ${bytes(raw.length)}`),
      h("p", { class: "about" }, "If the checks above pass, every node has exactly these bytes."),
      h("button", { type: "button", click: () => saveAs(`block-${block.height}.json`, raw) }, "Save as a file"),
      h("pre", { tabindex: "0" },
        new TextDecoder().decode(raw.subarray(0, 200_000)) + (raw.length > 200_000 ? "…" : ""))));
  if (block.tx_count > 0) {
    const load = async (/** @type {number} */ from, /** @type {number} */ to) => {
      const part = block.transactions.slice(from, to);
      const senders = await sendersOf(part);
      return Promise.all(part.map(async (tx) => ({ id: await transactionID(tx), tx, sender: senders[tx.from] })));
    };
    pagedList(block.tx_count, load, (all) => txTable(all, block.height, me))
      .catch(errorMessage).then((table) => fill(list, table));
  }
  const drawStatus = async () => {
    const headers = await get(`/v1/headers?from=${block.height}&limit=2`, signal);
    const best = headers.length > 0 && headers[0].hash === block.hash;
    const depth = Math.max(0, (live.status ? live.status.height : block.height) - block.height);
    const { final } = live.status || {};
    const state = !final
      ? ""
      : block.height <= final.height
        ? " It is final: no node reverts it."
        : " The validators have not made it final yet.";
    setText(status, best ? `On the best chain, ${plural(depth, "block")} below the tip.${state}`
      : `On a side branch. The best chain has ${headers.length > 0 ? "another" : "no"} block of this height.`);
    update(next, best && headers[1] && h("a", { class: "button", href: "#/block/" + headers[1].hash }, "Next block"));
  };
  await Promise.all([drawStatus(), watchNodes(live, signal, drawMiner)]);
  live.on("status", () => { drawStatus().catch(() => {}); }, signal);
}

/** @param {{id: string, tx: Transaction, sender?: Account}[]} list @param {number} height @param {string} me */
function txTable(list, height, me) {
  return transactionTable("Transactions of the block", ["Id", "From", "To", "Amount", "Fee", "Data"],
    list.map(({ id, tx, sender }) => [
      txLink(id), h("span", {}, senderLink(tx.from, sender?.organisation, me), stolenTag(sender, height)),
      accountLink(tx.to, me), count(tx.amount), count(tx.fee),
      h("span", { class: "note" }, txSummary(tx)),
    ]));
}

/**
 * Returns a transaction that a reorg has taken off the best chain, with its last place there, or null.
 * @param {string} id @param {AbortSignal} signal
 */
async function revertedFrom(id, signal) {
  /** @type {import("./api.js").Reverted} */
  const { transactions: [found] } = await get("/v1/reverted?limit=1&id=" + id, signal);
  return found ? { ...found.was, at: found.reverted_at, transaction: found.transaction } : null;
}

/** @type {import("./main.js").View} */
export async function showTransaction(app, main, args, signal) {
  const { live } = app;
  const id = readHash(args[0] || "");
  if (id === "") throw notA(args[0] || "", "the id of a transaction, which has 64 hex digits");
  const me = live.status?.miner || "";
  const state = h("p", { class: "lead", role: "status" });
  const [rest, from] = [h("div", {}), h("span", {})];
  const actions = h("p", { class: "pager" });
  const progressBar = tracker(id);
  fill(main,
    h("h1", { tabindex: "-1" }, "Transaction"),
    h("p", {}, copyable(id)),
    state, progressBar.element, actions, rest);
  let drawn = false;
  let isInBlock = false; // Otherwise its state can change without a new block.
  /** @type {string | undefined} the state when revertedFrom was last called */
  let seen;
  /** @type {Awaited<ReturnType<typeof revertedFrom>>} */
  let was = null;
  /** @type {Transaction | undefined} */
  let tx;
  const draw = async () => {
    /** @type {import("./api.js").TxStatus} */
    const st = await get("/v1/transactions/" + encodeURIComponent(id), signal);
    isInBlock = st.included !== undefined;
    if (mayArrive(st)) return update(state, h("b", { class: "state pending", "data-behind": st.behind_code }, "not yet"), " ", NOT_YET);
    const at = st.included;
    if (st.state !== seen) was = at ? null : await revertedFrom(id, signal);
    seen = st.state;
    const [header] = at ? await get(`/v1/headers?from=${at.height}&limit=1`, signal) : [];
    tx = contentOf(st) ?? tx ?? was?.transaction;
    if (tx) {
      const sender = (await sendersOf([tx]))[tx.from];
      update(from, senderLink(tx.from, sender?.organisation, me), stolenTag(sender, at?.height));
    }
    update(state,
      h("b", { class: "state " + st.state }, st.state),
      " It ", STATES[st.state] || st.state, " ", position(st, live.status?.final !== undefined),
      header && [" It is dated ", zoned(header.timestamp), "."],
      was && [
        " It was in ", blockLink(was.block, `block ${count(was.height)}`),
        ", until this node switched to another branch on ",
        zoned(was.at), ".",
      ],
      reasonOf(st),
      unpaidNote(st, tx),
      st.replaced_by && h("span", {}, " Replacement: ", txLink(st.replaced_by)));
    progressBar.draw(st, live.status?.final !== undefined);
    const ready = at && hasReceipt(at, live.status);
    update(actions,
      ready && h("a", { class: "button", href: "#/receipt/" + id }, "Receipt"),
      at && !ready && h("span", { class: "about" },
        `It gets a receipt ${live.status?.final ? "when a later block is final" : "with the next block"}.`));
    if (tx && !drawn) {
      drawn = true;
      const content = tx;
      const genesis = live.status ? live.status.genesis : "";
      fill(rest,
        checks(transactionID(tx).then((got) => [
          finding(got === id, "the transaction hashes to its id"),
          finding(signatureIsValid(content, genesis), "the signature is valid for this chain"),
        ])),
        section("What it says", "", transactionFacts(tx, from, me)));
    }
  };
  await draw();
  const redraw = throttled(250, () => { if (!signal.aborted) draw().catch(() => {}); });
  for (const kind of ["block", "revert", "final"]) live.on(kind, redraw, signal);
  live.on("status", () => { if (!isInBlock) redraw(); }, signal);
}

/**
 * The fields of a transaction, with explanations.
 * @param {Transaction} tx @param {HTMLElement} from its sender @param {string} me
 */
function transactionFacts(tx, from, me) {
  const units = !traits.organisations || tx.amount + tx.fee > 0;
  const { subject, text } = recordOf(tx.data);
  return h("dl", { class: "fields" },
    fact("from", from, `The account that signed it${units ? ", and pays" : ""}.`),
    fact("to", accountLink(tx.to, me),
      units ? "The account that gets the amount. A record without a payment has none." : "The receiver. A record has none."),
    units && fact("amount", count(tx.amount), "The coins that are paid."),
    units && fact("fee", count(tx.fee), `Coins for the ${ifMined("miner", "validator")} who puts it into a block.`),
    fact("nonce", count(tx.nonce),
      "The number of earlier transactions of the sender. It keeps them in order and prevents repeats."),
    fact("data",
      tx.data === ""
        ? h("span", { class: "quiet" }, "empty")
        : [
          (text !== tx.data || batchOf(tx.data) || traits.organisations && orderOf(tx))
            && h("p", {}, txSummary(tx), " ", subject && historyLink(subject)),
          h("pre", { class: "text", tabindex: "0" }, tx.data),
        ],
      "The recorded text. Everybody can read it, and nobody can delete it."),
    fact("signature", copyable(tx.signature),
      "Ed25519. Only the owner of the sender’s key can make it, and anybody can verify it."));
}

/**
 * Says where a transaction is in the pool or in the chain.
 * @param {import("./api.js").TxStatus} st @param {boolean} validators whether the chain has them
 */
function position({ pending, included: at, transaction }, validators) {
  const mined = ifMined("mined", "included");
  if (pending?.waiting) {
    return `It cannot be ${mined} yet: an earlier transaction of its sender is missing. ${howToFill(transaction?.from === ownAddress(), pending.dropped)}`;
  }
  if (pending?.position === 0) return `It is the next to be ${mined}.`;
  if (pending) return `${plural(pending.position, "transaction")} would be ${mined} before it.`;
  if (!at) return null;
  const where = [blockLink(at.block, `Block ${count(at.height)}`), `, number ${at.index + 1}, `];
  if (at.final) return h("span", {}, where, "is final. No node reverts it.");
  return h("span", {}, where, "with ", h("b", {}, plural(at.confirmations, "confirmation")),
    validators ? ". The validators have not made it final yet." : ". Each further block makes it harder to revert.");
}

/** @type {import("./main.js").View} */
export async function showPool(app, main, _args, signal) {
  const { live } = app;
  const body = h("div", {});
  fill(main,
    h("h1", { tabindex: "-1" }, "Mempool"),
    h("p", { class: "about" },
      `Transactions that wait for a block, in the order in which they would be ${ifMined("mined", "included")}. `
        + (traits.organisations ? "The organisations take turns." : "Those with a higher fee per byte come first.")),
    body);
  const draw = async () => {
    const pool = await get("/v1/pool?limit=100", signal);
    update(body,
      h("p", { class: "lead" },
        `${plural(pool.count, "transaction")}, ${bytes(pool.bytes)}.`,
        pool.count > 100 && " The first 100:"),
      (pool.gaps ?? []).map((/** @type {{from: string, nonce: number, stranded: number, dropped?: string, fix: string}} */ gap) =>
        h("p", { class: "caution note" }, `Nonce ${gap.nonce} of `, senderLink(gap.from),
          ` is missing, which holds up ${plural(gap.stranded, "transaction")}; ${gap.fix}`,
          gap.from === ownAddress() && [h("br"), "This browser has that key, and cannot resume a transaction. ", howToFill(true, gap.dropped)])),
      pool.count > 0 && transactionTable("Waiting transactions", ["Id", "From", "Amount", "Fee", "Since", "Data"],
        pool.transactions.map((/** @type {any} */ e) => [
          h("span", {}, txLink(e.id), e.waiting && h("span", { class: "tag" }, "an earlier one is missing")),
          senderLink(e.transaction.from, e.organisation), count(e.transaction.amount), count(e.transaction.fee),
          ago(Date.parse(e.seen)),
          h("span", { class: "note" }, txSummary(e.transaction)),
        ])));
  };
  await draw();
  live.on("status", () => { draw().catch(() => {}); }, signal);
}
