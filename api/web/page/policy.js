// A policy of witnesses (protocol §9.6), as package checkpoint reads it. It comes from the user, never from a proof.

import { concat, fromBase64, toHex, utf8 } from "./bytes.js";
import { quoted } from "./content.js";
import { readText } from "./input.js";
import { portableSha256 } from "./sha256.js";

/**
 * @typedef {{name: string, id: string, type: number, bytes: Uint8Array}} NoteKey
 * @typedef {{logs: NoteKey[], witnesses: {name: string, key: NoteKey}[],
 *   groups: {name: string, needs: number, members: string[]}[], quorum: string}} Policy each group follows its members
 */

export const MAX_POLICY_BYTES = 256 << 10; // of a policy and of a tlog-proof
export const [LOG_KEY, WITNESS_KEY, MLDSA_KEY] = [1, 4, 6];
const KEY_BYTES = new Map([[LOG_KEY, 32], [WITNESS_KEY, 32], [MLDSA_KEY, 1312]]);
const MAX_POLICY_ENTRIES = 64; // of logs, of witnesses, and of groups
const NO_QUORUM = "none";

/**
 * Returns the lines of a text without what editors and mail programs add.
 * @param {Blob} file @param {boolean} fatal it must be UTF-8
 */
export async function plainLines(file, fatal) {
  const text = new TextDecoder("utf-8", { fatal, ignoreBOM: true }).decode(await readText(file, MAX_POLICY_BYTES));
  const lines = text.split(/\r\n?|\n/).map((line) => {
    let end = line.length;
    while (line[end - 1] === " " || line[end - 1] === "\t") end--;
    return line.slice(0, end);
  });
  while (lines.at(-1) === "") lines.pop();
  return lines;
}

/**
 * Decodes base64 with its padding. Returns no bytes for any other text.
 * @param {string} text
 */
export function paddedBase64(text) {
  return text.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(text) ? fromBase64(text) : new Uint8Array();
}

/** @param {string} name */
export function isKeyName(name) {
  return /^[^\p{White_Space}+]+$/u.test(name);
}

class PolicyReader {
  constructor() {
    /** @type {Policy} */
    this.policy = { logs: [], witnesses: [], groups: [], quorum: "" };
    this.defined = new Set(); // names of witnesses and groups
    this.listed = new Set(); // those that are in a group
    this.keys = new Set(); // public keys, and names with ids
  }

  /** @param {string} line */
  read(line) {
    if (/[\0-\x08\n-\x1f\x7f]/.test(line)) throw new Error("it has a control character: save the policy as plain text");
    const all = line.split(/[ \t]+/).filter((word) => word !== "");
    const comment = all.findIndex((word) => word[0] === "#");
    const [kind, ...words] = comment < 0 ? all : all.slice(0, comment);
    const { logs, witnesses, groups } = this.policy;
    if (kind === "log" && [1, 2].includes(words.length)) {
      logs.push(this.readKey(words[0], "a log", LOG_KEY));
    } else if (kind === "witness" && [2, 3].includes(words.length)) {
      witnesses.push({ key: this.readKey(words[1], "a witness", WITNESS_KEY, MLDSA_KEY), name: this.define(words[0]) });
    } else if (kind === "group" && words.length >= 3) {
      groups.push({ ...this.readMembers(words[1], words.slice(2)), name: this.define(words[0]) });
    } else if (kind === "quorum" && words.length === 1) {
      if (this.policy.quorum) throw new Error("want only one quorum");
      this.policy.quorum = words[0] === NO_QUORUM ? NO_QUORUM : this.known(words[0]);
    } else if (kind !== undefined) {
      throw new Error(`want a line that begins with log, witness, group or quorum and has its values, got ${quoted(line, 40)}`);
    }
    if (Math.max(logs.length, witnesses.length, groups.length) > MAX_POLICY_ENTRIES) {
      throw new Error(`want at most ${MAX_POLICY_ENTRIES} lines of this kind`);
    }
  }

  /**
   * Refuses a key that the policy has already, which would count twice.
   * @param {string} text @param {string} owner @param {...number} types @returns {NoteKey}
   */
  readKey(text, owner, ...types) {
    if (text.startsWith("PRIVATE+KEY+")) throw new Error("this is a private key: keep it secret, and write the public one here");
    const [name, id, ...encoded] = text.split("+");
    const key = paddedBase64(encoded.join("+"));
    if (key.length === 0 || !isKeyName(name)) throw new Error(`want a key of the form NAME+ID+BASE64, got ${quoted(text, 60)}`);
    if (toHex(portableSha256(concat(utf8(name + "\n"), key)).subarray(0, 4)) !== id) {
      throw new Error(`the key of ${quoted(name, 60)} does not fit its id: copy it again`);
    }
    const [type, bytes] = [key[0], key.subarray(1)];
    for (const mark of [toHex(bytes), `${name}+${id}`]) {
      if (this.keys.has(mark)) throw new Error(`the policy has the key of ${quoted(name, 60)} already`);
      this.keys.add(mark);
    }
    if (!types.includes(type) || bytes.length !== KEY_BYTES.get(type)) throw new Error(`${quoted(text, 60)} is not the key of ${owner}`);
    return { name, id, type, bytes };
  }

  /** @param {string} threshold @param {string[]} members */
  readMembers(threshold, members) {
    const needs = threshold === "any" ? 1 : threshold === "all" ? members.length : /^\d+$/.test(threshold) ? Number(threshold) : 0;
    if (needs < 1 || needs > members.length) {
      throw new Error(`want any, all, or a number from 1 to ${members.length}, got ${quoted(threshold, 20)}`);
    }
    for (const member of members) {
      if (this.listed.has(this.known(member))) throw new Error(`${quoted(member, 60)} is in a group already, and must not count twice`);
      this.listed.add(member);
    }
    return { needs, members };
  }

  /** @param {string} name */
  define(name) {
    if (this.defined.has(name) || name === NO_QUORUM) throw new Error(`the name ${quoted(name, 60)} is taken: choose another`);
    this.defined.add(name);
    return name;
  }

  /** @param {string} name */
  known(name) {
    if (!this.defined.has(name)) throw new Error(`no line above defines a witness or a group ${quoted(name, 60)}`);
    return name;
  }
}

/**
 * Reads a policy, or throws what is wrong with it.
 * @param {Blob} file
 */
export async function readPolicy(file) {
  const reader = new PolicyReader();
  (await plainLines(file, false)).forEach((line, i) => {
    try {
      reader.read(line);
    } catch (error) {
      throw new Error(`line ${i + 1}: ${/** @type {Error} */ (error).message}`);
    }
  });
  const { policy } = reader;
  if (!policy.quorum) throw new Error('there is no quorum: end the policy with the line "quorum NAME", for a witness or a group, or with "quorum none"');
  if (policy.logs.length === 0) throw new Error('there is no log: add the line "log KEY" that lp2pnode checkpoint publish prints');
  return policy;
}

/**
 * Returns the earliest time at which the cosignatures were enough, and who had cosigned by then, or null. The time is
 * 0 if the policy needs no witness.
 * @param {Policy} policy @param {Map<string, number>} cosigned Unix ms, by the names of the policy
 */
export function quorumOf({ witnesses, groups, quorum }, cosigned) {
  const times = new Map([...cosigned, [NO_QUORUM, 0]]);
  for (const { name, needs, members } of groups) {
    const signed = members.flatMap((member) => times.get(member) ?? []).sort((a, b) => a - b);
    if (signed.length >= needs) times.set(name, signed[needs - 1]);
  }
  const by = times.get(quorum);
  if (by === undefined) return null;
  return { by, witnesses: witnesses.map(({ name }) => name).filter((name) => (cosigned.get(name) ?? Infinity) <= by) };
}
