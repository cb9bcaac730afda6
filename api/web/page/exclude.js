// The patterns whose files a comparison with a folder leaves out (protocol §9.8).

import { concat, utf8 } from "./bytes.js";
import { comparableName, quoted } from "./content.js";
import { UnfitText } from "./input.js";
import { strictTextParts } from "./stricttext.js";

/**
 * @typedef {{text: string, names: string[][], fromTop: boolean, folder: boolean}} Pattern names has each name, split at
 *   its stars
 */

export const IGNORE_NAME = ".lp2pignore";
const [MAX_IGNORE_BYTES, MAX_PATTERNS, MAX_PATTERN_BYTES] = [64 << 10, 100, 256];

/** A text is no pattern. */
export class BadPattern extends Error {}

/** @param {string} text @returns {Pattern} */
function parsePattern(text) {
  const whole = comparableName(text);
  const path = whole.replace(/\/$/, "");
  const names = path.replace(/^\//, "").split("/");
  if (utf8(text).length > MAX_PATTERN_BYTES || /^!|\*\*|[?[\\\p{Cc}]/u.test(text) || names.some((name) => /^\.{0,2}$/.test(name))) {
    throw new BadPattern(`${quoted(text, 60)} is no pattern: use only * within a name, and / between names`);
  }
  return { text, names: names.map((name) => name.split("*")), fromTop: path.includes("/"), folder: path !== whole };
}

/** @param {string[]} texts */
export function parsePatterns(texts) {
  if (texts.length > MAX_PATTERNS) throw new BadPattern(`want at most ${MAX_PATTERNS} patterns`);
  return texts.map(parsePattern);
}

/**
 * Returns the patterns of a file IGNORE_NAME. It throws a BadPattern if the file is invalid.
 * @param {Blob} file in memory, so that its hash is that of these bytes
 */
export async function parseIgnoreFile(file) {
  if (file.size > MAX_IGNORE_BYTES) throw new BadPattern(`it has more than ${MAX_IGNORE_BYTES} bytes`);
  let lines;
  try {
    const parts = [];
    for await (const part of strictTextParts(file)) parts.push(part);
    lines = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(concat(...parts)).split("\n");
  } catch (error) {
    throw error instanceof UnfitText || error instanceof TypeError ? new BadPattern("it is not UTF-8 (save it in that encoding)") : error;
  }
  return parsePatterns(lines.map((line) => line.replace(/^[ \t\r]+|(?<![ \t\r])[ \t\r]+$/g, "")).filter((line) => !/^(#[^\r]*)?$/.test(line)));
}

/**
 * Is like parseIgnoreFile, but an invalid file has no patterns.
 * @param {Blob} file @returns {Promise<Pattern[]>}
 */
export function patternsOf(file) {
  return parseIgnoreFile(file).catch((error) => error instanceof BadPattern ? [] : Promise.reject(error));
}

/**
 * Returns the file IGNORE_NAME of a folder in memory, or null. It throws if that cannot be read.
 * @param {import("./folder.js").Folder} folder
 */
export async function ignoreFileOf({ entries }) {
  const file = entries.find((e) => e.path === IGNORE_NAME)?.file;
  return file && file.size <= MAX_IGNORE_BYTES ? new Blob([await file.arrayBuffer()]) : null;
}

/**
 * Reports whether a name consists of parts with any text between them.
 * @param {string[]} parts @param {string} name
 */
function matchName(parts, name) {
  if (parts.length === 1 || !name.startsWith(parts[0])) return parts.length === 1 && name === parts[0];
  let at = parts[0].length;
  for (const part of parts.slice(1, -1)) {
    if ((at = name.indexOf(part, at)) < 0) return false;
    at += part.length;
  }
  return name.slice(at).endsWith(parts[parts.length - 1]);
}

/**
 * Reports whether a pattern leaves out a file, or a folder above it.
 * @param {Pattern[]} patterns @param {string} path
 */
export function isExcluded(patterns, path) {
  if (patterns.length === 0 || path === IGNORE_NAME) return false;
  const all = comparableName(path).split("/");
  return patterns.some(({ names, fromTop, folder }) => {
    const have = folder ? all.slice(0, -1) : all;
    return fromTop ? have.length >= names.length && names.every((parts, i) => matchName(parts, have[i]))
      : have.some((name) => matchName(names[0], name));
  });
}
