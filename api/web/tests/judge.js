// Gives the pages' verdict on files of the disk, for tests that compare it with that of the command.
//
// Each line of the standard input is a Question, and gets one line with the result, the code, the findings, the status,
// the first line, and whether the page offers a certificate. If a file cannot be read, the result and the code are empty
// and the line has an error.

import { readdirSync, statSync } from "node:fs";
import { basename, resolve, sep } from "node:path";
import { createInterface } from "node:readline";

import { checkFile, concludeChecked } from "../page/check.js";
import { firstLine } from "../page/conclusion.js";
import { MAX_GENESIS_BYTES, parseGenesis } from "../page/finality.js";
import { VALID } from "../page/findings.js";
import { copyOf, withArchivePaths } from "../page/folder.js";
import { readText } from "../page/input.js";
import { nodeChain } from "../page/nodefacts.js";
import { openAsBlob } from "./node18.js";

/**
 * @typedef {{genesis?: string, api?: string, receipt: string, path?: string, options?: {text?: string, name?: string,
 *   subject?: string, complete?: boolean | string, from?: string, trust?: string, exclude?: string}}} Question path is that of a file
 *   or a folder. With api in place of genesis, the verdict is that of the page of this node.
 */

/**
 * Lists a folder as a browser does: without links and devices.
 * @param {string} dir @param {string} prefix @returns {Promise<import("../page/folder.js").FolderEntry[]>}
 */
async function entriesOf(dir, prefix) {
  const entries = [];
  for (const e of readdirSync(dir, { withFileTypes: true })) {
    if (e.isDirectory()) entries.push(...await entriesOf(resolve(dir, e.name), prefix + e.name + "/"));
    if (e.isFile()) entries.push({ path: prefix + e.name, file: await openAsBlob(resolve(dir, e.name)) });
  }
  return entries;
}

/** @param {string} path */
async function contentOf(path) {
  const name = basename(path);
  if (statSync(path).isDirectory()) return { name, entries: withArchivePaths(await entriesOf(path, "")) };
  return { ...await copyOf(await openAsBlob(path), name), path: resolve(path).replaceAll(sep, "/") };
}

const fetchURL = globalThis.fetch;

/** @param {Question} question */
async function judge({ genesis, api, receipt, path, options }) {
  const { text, name, subject, complete, from, exclude, accept, trust: trusted } = options ?? {};
  const demands = { content: path ? await contentOf(path) : null, text, name, subject, complete: Boolean(complete), from, exclude, trusted, accept };
  globalThis.fetch = (path, init) => fetchURL(new URL(String(path), api), init);
  const chain = api ? await nodeChain() : null;
  const own = !chain && genesis ? await parseGenesis(await readText(await openAsBlob(genesis), MAX_GENESIS_BYTES)) : null;
  const found = concludeChecked(await checkFile(await openAsBlob(receipt), demands, { genesis: chain?.genesis ?? own, recoveries: [] }, chain), demands);
  const { result, code, findings, status = "" } = found;
  return { result, code, findings, status, line: firstLine(found), certificate: result === VALID };
}

for await (const line of createInterface({ input: process.stdin })) {
  console.log(JSON.stringify(await judge(JSON.parse(line)).catch((error) => ({ result: "", code: "", error: error.message }))));
}
