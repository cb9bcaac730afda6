// Finds the files that are recorded although an ignore list was meant to keep them out, as package walk does.
// A guess never leaves a file out, because the patterns are part of the verdict on an archive (protocol §9.8).

import { quoted } from "./content.js";
import { BadPattern, IGNORE_NAME, isExcluded, parseIgnoreFile, parsePatterns } from "./exclude.js";

/** @typedef {import("./folder.js").FolderEntry} FolderEntry */

const LIST_LIKE = /(^|\/)\s*([._]|[^./]+\.)?[li1](p2p|2p|p2)(node)?[-_.]?(ignore[sd]?|ingore|ignor|exclude)(\.txt|\.rtf|\.lnk|\.)*\s*$/i;
const MAX_MISSES = 20;

/**
 * Returns the patterns that a line has probably meant, without the habits of other tools.
 * @param {string} line @param {string} folder the name of the list's folder
 */
function guess(line, folder) {
  if (/^[^,]+,(v|cover)$/.test(line)) return []; // the files of RCS and of coverage.py
  const bare = line.toLowerCase().replace(/\p{Cf}/gu, "").replace(/\s+#.*|#[^*#].*|\s+(;|--)\s.*/, "")
    .replace(/^([-•–]\s+|(--)?exclude\s*[=:\s]\s*)/, "");
  const [, start = "", choices = "", end = ""] = /^([^{]*)\{([^{}]*,[^{}]*)\}(.*)$/.exec(bare) ?? [];
  const parts = (choices ? choices.split(",").map((one) => start + one.trim() + end) : bare.split(/[,;|]/)).flatMap((part) => {
    const words = part.trim().split(/\s+/);
    return /^\*\.|\/$/.test(words[0]) || words.every((word) => /[./]/.test(word)) ? words : [part.trim()];
  });
  return parts.flatMap((part) => {
    const names = part.replace(/^["'`“”„‘’«»]+|["'`“”„‘’«»]+$/g, "").split("/");
    const top = /^(~|\$\{?[a-z_]+\}?)$/.test(names[0]) && names.length > 1 ? 0 : names.slice(0, -1).lastIndexOf(folder.toLowerCase());
    try {
      return parsePatterns([(top < 0 ? "" : "/") + names.slice(top + 1).join("/")]);
    } catch {
      return [];
    }
  });
}

/**
 * Returns what one list fails to keep out.
 * @param {FolderEntry} list @param {string} folder the name of the list's folder
 * @param {string[]} recorded paths from the top @param {string[] | null} excluded null if the list is not obeyed
 */
async function missesOf(list, folder, recorded, excluded) {
  const patterns = await parseIgnoreFile(list.file).catch((error) => error instanceof BadPattern ? error : Promise.reject(error));
  if (patterns instanceof BadPattern) return [`${list.path} keeps nothing out: ${patterns.message}.`];
  const below = list.path.slice(0, list.path.lastIndexOf("/") + 1);
  const paths = recorded.filter((path) => path.startsWith(below) && path !== list.path).map((path) => path.slice(below.length));
  const why = excluded ? "Write one pattern on each line, in the case of the file and with * before an extension, and begin a path at the folder."
    : `Only a list named ${IGNORE_NAME} at the top of a folder that you record counts.`;
  return patterns.flatMap((pattern) => {
    const works = excluded?.some((path) => isExcluded([pattern], path));
    const meant = [...parsePatterns([pattern.text.toLowerCase()]), ...works ? [] : guess(pattern.text, folder)];
    const extensions = excluded && !works ? meant.map((p) => p.text).filter((text) => /^(\.[a-z0-9]+)+$/.test(text)) : [];
    const missed = paths.find((path) => isExcluded(meant, path.toLowerCase()) || extensions.some((e) => path.toLowerCase().endsWith(e)));
    return missed === undefined ? [] : [`The pattern ${quoted(pattern.text, 60)} of ${list.path} does not keep ${below + missed} out. ${why}`];
  });
}

/**
 * Returns a sentence for each failed attempt to keep a file out of the archive of a folder.
 * @param {string} name of the folder @param {FolderEntry[]} entries that the archive gets @param {string[]} excluded the other paths
 * @param {FolderEntry[]} all entries of the folder
 */
export async function missesOfFolder(name, entries, excluded, all) {
  const recorded = entries.map((e) => e.path);
  const misses = [];
  for (const list of all.filter((e) => LIST_LIKE.test(e.path))) {
    if (misses.length >= MAX_MISSES) break;
    misses.push(...await missesOf(list, list.path.split("/").at(-2) ?? name, recorded, list.path === IGNORE_NAME ? excluded : null));
  }
  return misses.slice(0, MAX_MISSES);
}

/**
 * Throws if a list that the user has chosen together with a single file was meant to keep that file out.
 * @param {string} name of the file @param {FolderEntry[]} chosen
 */
export async function refuseListed(name, chosen) {
  for (const list of chosen.filter((e) => LIST_LIKE.test(e.path))) {
    const [miss] = await missesOf(list, "", [name], null);
    if (miss) throw new Error(`Nothing is recorded. ${miss} To record the file all the same, choose it without the list.`);
  }
}
