// The verdict vectors of package record: alone, with the genesis file, with a node, and in a saved checker.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

import { utf8 } from "../page/bytes.js";
import { checkFile, concludeChecked, savedChain } from "../page/check.js";
import { firstLine, toneOf } from "../page/conclusion.js";
import { parseGenesis } from "../page/finality.js";
import { decide, PRECEDENCE, QUALIFICATIONS, REFUTATIONS } from "../page/findings.js";
import { copyOf, withArchivePaths } from "../page/folder.js";
import { nodeChain } from "../page/nodefacts.js";

const read = (/** @type {string} */ name) =>
  JSON.parse(readFileSync(new URL("../../../chain/record/testdata/" + name, import.meta.url), "utf8"));
const [singles, batches, shared] = [read("verdicts.json"), read("batches.json"), read("findings.json")];
/** @type {any[]} */
const chains = [...singles, ...read("names.json"), batches];
/** @type {(c: any, name: string) => any} */
const vectorOf = (c, name) => c.vectors.find((/** @type {any} */ v) => v.name === name);
const genesisOf = (/** @type {any} */ c) => parseGenesis(utf8(JSON.stringify(c.genesis)));
const hashesOf = (/** @type {any} */ c) => c.blocks.map((/** @type {string} */ raw) => JSON.parse(raw).hash);

/** @param {any} v */
async function contentOf({ options, directory, content }) {
  if (directory) {
    return { name: "papers", entries: withArchivePaths(Object.entries(directory).map(([path, text]) => ({ path, file: new Blob([text]) }))) };
  }
  if (content) return copyOf(new Blob([Buffer.from(content.base64, "base64")]), content.path);
  return options?.file === undefined ? null : copyOf(new Blob([options.file]), "report.txt");
}

/** @param {any} v @param {any} genesis @param {import("../page/check.js").Chain | null} chain */
async function judge(v, genesis, chain) {
  const { trust: trusted, recovery, accept, ...options } = v.options ?? {};
  const demands = { ...options, trusted, accept: accept?.split(","), content: await contentOf(v) };
  const checked = await checkFile(new Blob([v.receipt]), demands, { genesis, recoveries: recovery ? [recovery] : [] }, chain);
  return { ...concludeChecked(checked, demands), batch: /** @type {any} */ (checked.batch) };
}

/**
 * Judges a vector as the page of a node with its chain. An answer can replace that of a path.
 * @param {any} t @param {any} c @param {any} v @param {Record<string, any>} [answers] @param {boolean} [ownGenesis]
 */
async function judgeAtNode(t, c, v, answers = {}, ownGenesis = false) {
  const hashes = hashesOf(c);
  const fetched = t.mock.method(globalThis, "fetch", async (/** @type {string} */ url) => {
    const { pathname, searchParams } = new URL(url, "http://node");
    const hash = hashes[Number(searchParams.get("from")) - 1];
    const records = v.standing ? [{ block: JSON.parse(v.receipt).header.hash, standing: v.standing }] : [];
    const answer = {
      "/v1/genesis": c.genesis, "/v1/status": { height: hashes.length, final: c.final?.[0].certificate },
      "/v1/headers": hash ? [{ hash }] : [], "/v1/records": { records }, ...answers,
    }[pathname] ?? [];
    return answer instanceof Response ? answer.clone() : Response.json(answer);
  });
  const chain = await nodeChain();
  return judge(v, ownGenesis ? await genesisOf(c) : chain.genesis, chain).finally(() => fetched.mock.restore());
}

/**
 * Judges a vector of batches.json with its genesis file, and with facts as a node would give them.
 * @param {any} v @param {import("../page/verdict.js").Facts} facts
 */
async function judgeWithFacts(v, facts) {
  const genesis = await genesisOf(batches);
  return judge(v, genesis, { genesis, factsOf: async () => facts });
}

const SUCCESSOR = { id: "ab".repeat(32), height: 9, timestamp: 1768478400000, settled: true };
const CURRENT = { status: "current" };
const REPLACED = { status: "replaced", successor: SUCCESSOR };
const WITHDRAWN = { status: "withdrawn", successor: { ...SUCCESSOR, withdrawal: true } };
const STOLEN = { status: "stolen", stolen_since: 1 };

/** @type {(subject: string, standing: any) => import("../page/standing.js").BatchName} */
const named = (subject, standing) => ({ subject, standing, number: 1, of: 1, id: SUCCESSOR.id, timestamp: SUCCESSOR.timestamp });

/** @param {any} v @param {string} way @param {Awaited<ReturnType<typeof judge>>} found */
function checkVector(v, way, found) {
  const [[result, by = ""], line] = [v.want[way].split(" by "), firstLine(found)];
  const about = `${v.name}, ${way}: ${line}`;
  assert.deepEqual([found.result, found.code], [result, v.codes[way]], about);
  assert.ok(line.includes(by) && found.basis !== "" && !/43feaf4|undefined/.test(line + found.basis), about);
  assert.equal(line.includes("no file was compared") && found.code === "valid", false, about);
  assert.equal(toneOf(found) === "valid", found.code === "valid", about);
  assert.deepEqual([found.differences ?? [], found.batch?.erased ?? 0], [v.differences ?? [], v.erased ?? 0], about);
  if (v.damaged_line) assert.equal(found.batch.line ?? found.batch.log.cutLine, v.damaged_line, about);
  if (found.code === "log_grown") assert.match(line, new RegExp(`proved up to line ${v.proved_lines}\\b`), about);
  if (found.code === "log_grown") assert.equal(/cannot rule out/.test(found.basis), !/node has no later batch/.test(found.basis), about);
  if (v.cause) assert.match(found.basis, new RegExp(`on record is .* of app.log is .*${v.cause}`), about);
}

/** @param {{result: string, code: string}[]} findings */
const spell = (findings) => findings.map(({ result, code }) => `${result}#${code}`);

test("the tables of findings are those of package record", () => {
  assert.deepEqual([PRECEDENCE, REFUTATIONS, QUALIFICATIONS], [shared.precedence, shared.refutations, shared.qualifications]);
});

test("of two findings the earlier one in the table decides, in whichever order they come", () => {
  assert.deepEqual(decide([]), { result: "VALID", code: "valid", findings: [] });
  shared.precedence.forEach((/** @type {any} */ first, /** @type {number} */ i) => {
    for (const second of shared.precedence.slice(i + 1)) {
      const { result, code, findings } = decide([second, first]);
      assert.deepEqual([result, code, spell(findings)], [first.result, first.code, spell(first.code === second.code ? [first] : [first, second])]);
    }
  });
});

test("each vector has its result, its code and its findings", async (t) => {
  let lists = 0;
  for (const c of chains) {
    const genesis = await genesisOf(c);
    const prefix = c === batches ? "batches/0" : singles.includes(c) ? `verdicts/${singles.indexOf(c)}` : "";
    for (const v of c.vectors.filter((/** @type {any} */ v) => !v.options?.current)) { // the pages have no such demand
      for (const way of ["alone", "genesis", "node"].filter((way) => v.want[way])) {
        const found = await (way === "node" ? judgeAtNode(t, c, v) : judge(v, way === "genesis" ? genesis : null, null));
        checkVector(v, way, found);
        const list = shared.findings[`${prefix}/${v.name}/${way}`];
        lists += list ? 1 : 0;
        if (prefix) assert.deepEqual(spell(found.findings), list ?? (found.code === "valid" ? [] : spell([found])), `${v.name}, ${way}`);
      }
    }
  }
  assert.ok(lists > 100, `only ${lists} lists were compared`);
});

test("a saved checker knows what its node knew, and accepts later certified receipts", async () => {
  for (const c of singles) {
    const genesis = await genesisOf(c);
    const chain = savedChain(genesis, 1, hashesOf(c).slice(0, c.final?.[0].certificate.height ?? -5), "a day");
    for (const v of c.vectors) checkVector(v, v.codes.node === "node_lacks_block" ? "genesis" : "node", await judge(v, genesis, chain));
  }
});

test("a node that is behind vouches for no status, and for no block that is not final", async (t) => {
  const [c] = singles;
  const v = vectorOf(c, "incomplete: no certificate vouches for the date");
  const records = [{ block: JSON.parse(v.receipt).header.hash, standing: { status: "current" } }];
  for (const [behind, final, code, status] of [
    ["", 1, "not_compared", "current"], ["it has no peers", 2, "not_compared", "unknown"], ["it has no peers", 1, "node_lacks_block", undefined],
  ]) {
    const found = await judgeAtNode(t, c, v, { "/v1/records": { records, behind }, "/v1/status": { height: 5, final: { height: final } } });
    assert.deepEqual([found.code, found.status], [code, status]);
    assert.ok(`${found.summary} ${found.notice}`.includes(String(behind)));
  }
  for (const [height, code] of [[5, "node_lacks_block"], [6, "not_compared"]]) { // its record is in block 1
    const answers = { "/v1/records": { records: [], behind: "it has no peers" }, "/v1/status": { height } };
    assert.equal((await judgeAtNode(t, singles[1], vectorOf(singles[1], "right: a mined record"), answers)).code, code);
  }
});

test("a node proves no mined record that has fewer than six confirmations", async (t) => {
  const v = vectorOf(singles[1], "right: a mined record"); // its record is in block 1
  const fresh = await judgeAtNode(t, singles[1], v, { "/v1/status": { height: 5 } });
  assert.deepEqual([fresh.result, fresh.code], ["NOT PROVED YET", "node_lacks_block"]);
  assert.match(fresh.summary, /fewer than 6 confirmations/);
  assert.equal((await judgeAtNode(t, singles[1], v, { "/v1/status": { height: 6 } })).result, "VALID");
});

test("without the node's answer, not even a genesis file of the user proves a receipt", async (t) => {
  const [c] = singles;
  const v = vectorOf(c, "right: with its file");
  const away = () => ({ "/v1/headers": Response.json([], { status: 503 }) });
  const [without, own] = [await judgeAtNode(t, c, v, away()), await judgeAtNode(t, c, v, away(), true)];
  assert.deepEqual([without.result, without.code, own.result, own.code], ["NOT PROVED YET", "no_trust", "NOT PROVED YET", "node_silent"]);
  assert.match(own.basis, /--api off/);
  assert.match(without.summary, /proxy answers with status 503/);
  const hashed = await judgeAtNode(t, c, { ...v, options: { ...v.options, trust: hashesOf(c)[2] } }, away());
  assert.deepEqual([hashed.result, hashed.code], ["NOT PROVED YET", "node_silent"]);
  const unsearched = await judgeAtNode(t, c, v, { "/v1/records": new Response("", { status: 502 }) });
  assert.deepEqual([unsearched.result, unsearched.code], ["NOT PROVED YET", "node_silent"], "only the search shows a stolen key");
  const forged = await judgeAtNode(t, c, vectorOf(c, "forged: by former validators"), { "/v1/records": new Response("", { status: 502 }) }, true);
  assert.equal(forged.code, "other_block", "a question that fails hides no other answer");
  const later = await judgeAtNode(t, c, vectorOf(c, "incomplete: the node does not have the tip yet"), {}, true);
  assert.equal(later.code, "node_lacks_block");
});

test("the node says whether a log goes on", async (t) => {
  const v = vectorOf(batches, "log: both files end after a batch");
  const [, first, second] = JSON.parse(batches.blocks[0]).transactions;
  const mentions = "/v1/records/" + createHash("sha256").update(first.data).digest("hex");
  for (const [answer, code] of [
    [[{ id: "next", from: second.from, data: second.data }], "log_goes_on"], [[{ id: "next", from: "another", data: second.data }], "valid"],
    [new Response("", { status: 502 }), "status_unknown"],
  ]) {
    assert.equal((await judgeAtNode(t, batches, v, { [mentions]: answer })).code, code);
  }
  const grown = { ...v, content: vectorOf(batches, "log: with its lines").content };
  const found = await judgeAtNode(t, batches, grown, { [mentions]: [{ id: "next", from: second.from, data: second.data }] });
  assert.deepEqual([found.result, found.code], ["NOT VALID", "log_goes_on"]);
});

test("the status follows the result, and no state of the items hides it or is hidden by it", async () => {
  const vectors = batches.vectors.filter((/** @type {any} */ v) => /^(archive|log|item|torn|again):/.test(v.name) && !v.options?.current);
  let judged = 0;
  for (const v of vectors) {
    const plain = await judgeWithFacts(v, {});
    if (!plain.by) continue;
    const standing = [REPLACED, WITHDRAWN, STOLEN][judged++ % 3];
    const accept = [v.options?.accept, "stolen"].join();
    const found = await judgeWithFacts({ ...v, options: { ...v.options, accept } }, { standing });
    assert.ok(firstLine(found).startsWith(`${plain.result}: ${standing.status}: `), `${v.name}: ${firstLine(found)}`);
    assert.deepEqual([found.status, found.differences], [standing.status, plain.differences], v.name);
    assert.deepEqual(spell(found.findings).sort(), [...spell(plain.findings), `VALID#${standing.status}`].sort(), v.name);
    assert.match(found.notice, /It was \w+ on |as stolen since block 1/, v.name);
  }
  assert.ok(judged > 30, `only ${judged} vectors`);
});

test("a withdrawal or a later record undoes neither a payment nor an order", async (t) => {
  const c = read("payments.json");
  for (const v of c.vectors) {
    const found = await judgeAtNode(t, c, v);
    assert.deepEqual([found.result, found.code], [v.result, v.code], v.name);
    assert.ok(firstLine(found).replace(/\.$/, "").endsWith(v.ending), `${v.name}: ${firstLine(found)}`);
  }
});

test("an archive is current only if the node was asked for its names, and the worst name counts", async () => {
  const v = vectorOf(batches, "archive: with its directory");
  const names = [named("a", CURRENT), named("b", REPLACED), named("c", WITHDRAWN)];
  for (const [lineage, subject, code, status] of /** @type {any[]} */ ([
    [undefined, "", "valid", "unknown"], [{ names: [] }, "", "valid", "current"], [{ names: [], failure: "it is busy" }, "", "status_unknown", "unknown"],
    [{ names }, "", "withdrawn", "withdrawn"], [{ names: names.slice(0, 2) }, "", "replaced", "replaced"],
    [{ names }, "a", "valid", "current"], [{ names }, "b", "replaced", "replaced"], [{ names }, "d", "wrong_subject", undefined],
    [{ names, behind: "it has no peers" }, "d", "subject_unproved", undefined],
  ])) {
    const found = await judgeWithFacts({ ...v, options: { subject } }, { standing: CURRENT, lineage });
    assert.deepEqual([found.code, found.status], [code, status], JSON.stringify([lineage, subject]));
  }
  const facts = { standing: CURRENT, lineage: { names: [], fork: { id: "x", line: 4 } } };
  for (const [accept, result] of [["erased", "NOT VALID"], ["log_forked", "VALID"]]) {
    const forked = await judgeWithFacts({ ...vectorOf(batches, "log: with its lines"), options: { accept } }, facts);
    assert.deepEqual([forked.result, forked.code, forked.status], [result, "log_forked", "unknown"]);
    assert.equal(forked.basis.includes("If you know the reason, accept log_forked"), result !== "VALID");
  }
});

test("each batch that waits for its receipt is compared with the node's", async (t) => {
  const v = vectorOf(batches, "log: both files end after a batch");
  const [, first, second] = JSON.parse(batches.blocks[0]).transactions;
  const whole = vectorOf(batches, "log: with its lines").receipt.split("\n");
  const through = (/** @type {number} */ end) => ({ receipt: v.receipt + whole.slice(whole.indexOf(first.data) + 1, end).join("\n") + "\n" });
  const mentionsOf = (/** @type {string} */ data) => "/v1/records/" + createHash("sha256").update(data).digest("hex");
  const next = (/** @type {string} */ data) => [{ id: "next", from: second.from, data }];
  const other = JSON.stringify({ ...JSON.parse(second.data), root: "ab".repeat(32) });
  const third = JSON.stringify({ after: 99, lines: 1, previous: mentionsOf(second.data).slice(-64), root: "ab".repeat(32) });
  const [item, batch] = [through(whole.indexOf(second.data)), through(whole.indexOf(second.data) + 1)];
  for (const [file, answers, code] of /** @type {any[]} */ ([
    [item, {}, "no_receipt_yet"], [item, { [mentionsOf(first.data)]: next(second.data) }, "log_goes_on"],
    [batch, { [mentionsOf(first.data)]: next(second.data) }, "no_receipt_yet"], [batch, { [mentionsOf(first.data)]: next(other) }, "log_goes_on"],
    [batch, { [mentionsOf(first.data)]: next(second.data), [mentionsOf(second.data)]: next(third) }, "log_goes_on"],
  ])) {
    const found = await judgeAtNode(t, batches, file, answers);
    assert.deepEqual([found.result, found.code], ["NOT PROVED YET", code], JSON.stringify(answers));
  }
});

test("the proof of a line says that the node has recorded it again", async () => {
  const line = { receipt: vectorOf(batches, "gzip: the proof of a line").receipt };
  const { batch: { number, leaf } } = await judgeWithFacts(line, {});
  const longer = { base64: Buffer.from("x\n".repeat(number - 1) + Buffer.from(leaf.line) + "000\n").toString("base64"), path: "app.log" };
  for (const [after, content, want] of /** @type {any[]} */ ([
    [number, undefined, "VALID not_compared"], [number - 1, undefined, "VALID line_extended"],
    [number, longer, "NOT VALID differs"], [number - 1, longer, "NOT PROVED YET line_extended"],
  ])) {
    const found = await judgeWithFacts({ ...line, content }, { later: { batches: [{ id: "next", batch: { after, lines: 1, root: "" } }] } });
    assert.deepEqual([`${found.result} ${found.code}`, found.uncompared], [want, false]);
  }
});

test("the proof of a line says that the node has a shorter form of it", async () => {
  const v = vectorOf(batches, "item: a line with its log");
  for (const [repeatedLine, code] of /** @type {[number, string][]} */ ([[0, "valid"], [6, "valid"], [8, "line_extended"]])) {
    const found = await judgeWithFacts(v, { lineage: { names: [], repeatedLine } });
    assert.deepEqual([found.result, found.code, /line 8 was recorded again/.test(found.summary)], ["VALID", code, code !== "valid"]);
  }
});

test("a log is current only if its last batch is known", async () => {
  const next = { id: "next", batch: { after: 8, lines: 1, root: "" } };
  for (const [later, status, says] of /** @type {any[]} */ ([
    [{ batches: [] }, "current", /no later record/], [{ batches: [next] }, "unknown", /newest copy/], [{ batches: [], failure: "it is busy" }, "unknown", /it is busy/],
  ])) {
    const found = await judgeWithFacts(vectorOf(batches, "log: with its lines"), { standing: CURRENT, lineage: { names: [] }, later });
    assert.equal(found.status, status);
    assert.match(found.notice, says);
  }
});

test("a text does not keep a file from being compared", async () => {
  const v = vectorOf(batches, "gzip: a changed log");
  assert.deepEqual(spell((await judgeWithFacts({ ...v, options: { text: "stop" } }, {})).findings), ["NOT VALID#differs", "NOT PROVED YET#cannot_check"]);
});

test("a log in a compression that browsers lack is no accusation", async () => {
  for (const [format, start] of [["xz", "fd377a585a00"], ["zstd", "28b52ffd"], ["bzip2", "425a6839314159265359"]]) {
    for (const name of ["gzip: a log", "gzip: the proof of a line"]) {
      const content = { base64: Buffer.from(start + "00".repeat(20), "hex").toString("base64"), path: "app.log.1" };
      const found = await judgeWithFacts({ ...vectorOf(batches, name), content }, {});
      assert.deepEqual([spell(found.findings), found.differences], [["NOT PROVED YET#cannot_check"], []], name);
      assert.match(found.summary, new RegExp(`cannot check app.log.1, because it is compressed with ${format}`));
    }
  }
});

test("the first line says what was not checked", async () => {
  const by = " was on record by 15 Jan 2026 12:00:17 UTC";
  for (const [c, name, want] of [
    [singles[0], "right: a final record", `a file "report.txt"${by}; no file was compared`],
    [singles[0], "reformatted: a record with spaces, escapes and another order", `report.txt, as "r\u00e9port.txt",${by}`],
    [batches, "log: an erased line may have any text", `app.log with 8 lines${by}, except for 1 erased item: the text of line 2 is not proved`],
  ]) {
    assert.equal(firstLine(await judge(vectorOf(c, name), await genesisOf(c), null)), `VALID: ${want}.`);
  }
  const folder = await judge({ ...vectorOf(singles[0], "right: a final record"), directory: { a: "" } }, await genesisOf(singles[0]), null);
  assert.deepEqual([folder.result, folder.code], ["NOT PROVED YET", "needs_receipt_file"]);
});

test("an exception does not read as part of a reservation", async () => {
  const v = vectorOf(batches, "log: an erased line may have any text");
  const { summary } = await judgeWithFacts(v, { standing: WITHDRAWN });
  assert.match(summary, /, but its issuer has withdrawn it; it is proved except for 1 erased item: /);
});

test("a receipt of each kind is read in UTF-16 after much white space", async () => {
  for (const [c, name] of [[singles[0], "right: with its file"], [batches, "layout: an indented archive"], [batches, "layout: an item whose receipt comes first"]]) {
    const v = vectorOf(c, name);
    const receipt = Buffer.from("\ufeff" + " \r\n".repeat(9000) + v.receipt.replaceAll("\n", "\r\n"), "utf16le");
    checkVector(v, "genesis", await judge({ ...v, receipt }, await genesisOf(c), null));
  }
});

test("judge.js answers for files of the disk", (t) => {
  const dir = mkdtempSync(join(tmpdir(), "judge"));
  t.after(() => rmSync(dir, { recursive: true }));
  const v = vectorOf(batches, "paths: two fit, and the file equals the shorter one");
  const files = { genesis: JSON.stringify(batches.genesis), receipt: v.receipt, "shop/README": "outer", "shop/docs/README": "docs" };
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, name)), { recursive: true });
    writeFileSync(join(dir, name), text);
  }
  const input = [["", {}], ["shop", {}], ["shop/README", {}], ["shop/README", { name: "README" }], ["none", {}]]
    .map(([path, options]) => JSON.stringify({ genesis: "genesis", receipt: "receipt", path, options }) + "\n").join("");
  const out = execFileSync(process.execPath, [fileURLToPath(new URL("judge.js", import.meta.url))], { cwd: dir, input, encoding: "utf8" });
  const answers = out.trim().split("\n").map((line) => JSON.parse(line));
  assert.deepEqual(answers.map(({ code }) => code), ["not_compared", "differs", "ambiguous_path", "valid", ""]);
  assert.deepEqual([answers[0].findings, answers[0].status], [[{ code: "not_compared", result: "VALID" }], "unknown"]);
});
