// Adds what browsers and later versions of Node.js have, but the Node.js 18 of Debian 12 lacks.

import { webcrypto } from "node:crypto";
import fs from "node:fs";

globalThis.crypto ??= webcrypto;

globalThis.CustomEvent ??= class extends Event {
  /** @param {string} type @param {CustomEventInit} [options] */
  constructor(type, options) {
    super(type, options);
    this.detail = options?.detail ?? null;
  }
};

/** @type {(path: string) => Promise<Blob>} */
export const openAsBlob = fs.openAsBlob ?? (async (path) => new Blob([await fs.promises.readFile(path)]));
