// The names that an administrator gives to the keys of writers. Only this browser has them.

const LABEL = "lp2pnode.label "; // in the local storage, before an address

/**
 * Returns the name of a key's holder, or "".
 * @param {string} address
 */
export function labelOf(address) {
  try {
    return localStorage.getItem(LABEL + address) ?? "";
  } catch {
    return ""; // a browser that denies its storage can still list records
  }
}

/**
 * Keeps the name of a key's holder. An empty name removes it.
 * @param {string} address @param {string} label
 */
export function setLabel(address, label) {
  if (label) localStorage.setItem(LABEL + address, label);
  else localStorage.removeItem(LABEL + address);
}
