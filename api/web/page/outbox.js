// What the browser keeps so that it records nothing twice: signed records, and the receipt files of folders. They are
// in IndexedDB, whose transactions exclude each other across tabs, also on plain http.

/**
 * @typedef {object} Order something to record
 * @property {string} ticket stays the same if the order gets another nonce
 * @property {string} name what the user calls it
 * @property {string} data
 * @property {boolean} once an earlier record of the same data is reused
 * @property {number} [fee] by default the lowest that the node accepts
 * @property {string} [archive] the key of its receipt file
 * @typedef {Order & {account: string, nonce: number, fee: number, ended?: number}} Entry an order with its nonce. It
 *   needs no signature, because Ed25519 always gives the same one.
 * @typedef {{data: string, file: Blob}} Archive a batch, and its receipt file without the receipt
 */

const KEPT_MS = 86_400_000; // after its end, an entry still protects against a tab that has older answers of the node

/** The browser cannot store what the page needs for recording. */
export class NoStorage extends Error {
  /** @param {unknown} cause */
  constructor(cause) {
    super(`The browser does not let this page store data (${cause}). Free some space, or leave the private window.`);
  }
}

/** @type {Promise<IDBDatabase> | null} */
let opening = null;

function database() {
  opening ??= new Promise((done, fail) => {
    const request = indexedDB.open("lp2pnode", 1);
    request.onupgradeneeded = () => {
      request.result.createObjectStore("entries", { keyPath: "ticket" }).createIndex("account", "account");
      request.result.createObjectStore("archives");
    };
    request.onsuccess = () => done(request.result);
    request.onerror = () => fail(request.error);
  });
  return opening;
}

/**
 * Reads and then writes in one transaction. It returns the result of write when that is on the disk.
 * @template T
 * @param {string} name @param {(store: IDBObjectStore) => IDBRequest} read
 * @param {(found: any, store: IDBObjectStore) => T} write @returns {Promise<T>}
 */
async function transact(name, read, write) {
  try {
    const transaction = /** @type {any} */ (await database()).transaction(name, "readwrite", { durability: "strict" });
    const store = transaction.objectStore(name);
    return await new Promise((done, fail) => {
      const request = read(store);
      request.onsuccess = () => {
        const result = write(request.result, store);
        transaction.oncomplete = () => done(result);
      };
      transaction.onabort = () => fail(transaction.error);
    });
  } catch (error) {
    opening = null;
    throw new NoStorage(error);
  }
}

/**
 * Calls change with the entries of an account by nonce. No other tab uses them meanwhile.
 * @template T
 * @param {string} account
 * @param {(entries: Entry[], box: {put: (e: Entry) => unknown, delete: (ticket: string) => unknown}) => T} change
 */
export function withEntries(account, change) {
  return transact("entries", (store) => store.index("account").getAll(account), (/** @type {Entry[]} */ all, store) => {
    const isOld = (/** @type {Entry} */ e) => e.ended !== undefined && e.ended < Date.now() - KEPT_MS;
    for (const e of all.filter(isOld)) store.delete(e.ticket);
    return change(all.filter((e) => !isOld(e)).sort((a, b) => a.nonce - b.nonce), store);
  });
}

/**
 * Returns the archive that has a key, if there is one.
 * @param {string} key @returns {Promise<Archive | undefined>}
 */
export function storedArchive(key) {
  return transact("archives", (store) => store.get(key), (found) => found);
}

/**
 * Stores an archive, unless another one has its key. Returns the one that is stored.
 * @param {string} key @param {Archive} archive @returns {Promise<Archive>}
 */
export function keepArchive(key, archive) {
  return transact("archives", (store) => store.get(key), (found, store) => {
    if (!found) store.add(archive, key);
    return found ?? archive;
  });
}
