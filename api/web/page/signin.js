// Signing in to a node that demands a token. The token is in the browser's storage and goes into a header.
// A cookie would also go to the other ports of the host, and so to other nodes.

import { fill, h } from "./dom.js";
import { hasKey } from "./keys.js";

const LINK = /^#(token|once)=(.*)$/; // a browser sends no fragment, so it is in no log
const HEADER = "Lp2p-Token"; // a proxy may need Authorization

/** @type {Promise<void> | undefined} */
let signingIn;
let watching = false;
let linkError = "";
let asking = false;
let unsaved = ""; // the token, if the browser keeps nothing

/** Returns the name in the storage. A proxy may serve several nodes below different paths. */
function storageName(item = "token") {
  return `lp2pnode.${item} ${new URL(".", location.href).pathname}`;
}

/** Returns the token of this browser, or "". */
export function readingToken() {
  try {
    return localStorage.getItem(storageName()) ?? unsaved;
  } catch {
    return unsaved;
  }
}

/** Reports whether this browser has signed in with a token that was made for a reader, and not by lp2pnode open. */
export function isReader() {
  return localStorage.getItem(storageName("reader")) !== null;
}

/** @param {string} token @param {boolean} isForReader */
function keepToken(token, isForReader) {
  try {
    if (isForReader) localStorage.setItem(storageName("reader"), "1");
    else localStorage.removeItem(storageName("reader"));
    localStorage.setItem(storageName(), token);
  } catch {
    unsaved = token;
  }
}

/** @returns {Record<string, string>} the headers that sign a request in */
export function tokenHeaders() {
  return readingToken() ? { [HEADER]: readingToken() } : {};
}

/** Signs in if the page's address has a token, and removes it from there. It returns what requests have to wait for. */
export function followLink() {
  if (typeof location === "undefined" || watching) return signingIn;
  watching = true;
  addEventListener("hashchange", () => { if (LINK.test(location.hash)) location.reload(); });
  const [, kind, token] = LINK.exec(location.hash) ?? [];
  if (kind !== undefined) {
    history.replaceState(null, "", location.pathname + location.search);
    signingIn = signIn(kind, token).then((why) => { linkError = why; });
  }
  return signingIn;
}

/**
 * Keeps a token if the node accepts it. Otherwise it returns why not, and an earlier token stays.
 * @param {string} kind once if the token has to be exchanged
 * @param {string} token
 */
async function signIn(kind, token) {
  if (!/^lp2pr_\w+$/.test(token)) return "This is not a reading token. One begins with lp2pr_.";
  try {
    const response = await (kind === "once"
      ? fetch("./v1/sign-in", { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify({ token }) })
      : fetch("./v1/genesis", { headers: { [HEADER]: token } }));
    const body = await response.json();
    if (!response.ok) return `The node refuses: ${body.detail}.`;
    keepToken(kind === "once" ? body.token : token, kind !== "once");
    return "";
  } catch {
    return "The node does not answer. Try again.";
  }
}

/**
 * Shows the button that signs out, if this browser has a token. The user's key and unsent records stay in the storage.
 * @param {HTMLElement} place the hidden parent of the button
 */
export async function offerSignOut(place) {
  await followLink();
  place.hidden = readingToken() === "";
  place.querySelector("button")?.addEventListener("click", () => {
    localStorage.removeItem(storageName());
    localStorage.removeItem(storageName("reader"));
    location.reload();
  });
  // The other tabs would go on showing the ledger, and their streams would stay open.
  addEventListener("storage", (e) => { if (e.key === storageName() && e.newValue === null) location.reload(); });
}

/**
 * Replaces the page by a form for the token. The promise stays pending, so that the page asks the node no more.
 * @returns {Promise<never>}
 */
export function askForToken() {
  if (!asking) showForm(linkError || (readingToken() && "Your token is no longer valid."));
  asking = true;
  return new Promise(() => {});
}

/** Returns the notice that signing out has left a key behind, or null. */
function keyNotice() {
  try {
    if (!hasKey()) return null;
  } catch {
    return null; // This browser keeps nothing.
  }
  return h("p", {}, "This browser still holds a signing key, and whoever signs in here can record with it. ",
    "On a shared computer, sign in, export the key and delete it before you sign out.");
}

/** @param {string} why */
function showForm(why) {
  const field = /** @type {HTMLInputElement} */ (h("input", { id: "token", type: "password", autocomplete: "off", required: true }));
  const error = h("p", { class: "error", role: "alert", hidden: why === "" }, why);
  const submit = async (/** @type {Event} */ e) => {
    e.preventDefault();
    const [, kind = "token", token] = /^(?:.*(token|once)=)?(.*)$/i.exec(field.value.replace(/\s/g, "")) ?? [];
    fill(error, await signIn(kind, token));
    error.hidden = error.textContent === "";
    if (error.hidden) location.reload();
  };
  for (const part of document.body.children) if (part instanceof HTMLElement) part.style.display = "none";
  document.getElementById("main")?.replaceChildren();
  document.body.append(h("main", { id: "signin" }, h("form", { class: "card", submit },
    h("h1", {}, "Sign in"),
    h("p", {}, "This node shows its ledger only to readers with a token. Ask its operator for a link, and open it. ",
      "On the node’s machine, type ", h("code", {}, "lp2pnode open"), "."),
    keyNotice(),
    error,
    h("p", {}, h("label", { for: "token" }, "Link or token"), " ", field, " ", h("button", { type: "submit" }, "Sign in")))));
  document.title = "Sign in – lp2pnode";
  field.focus();
  addEventListener("storage", (e) => { if (e.key === storageName()) location.reload(); }); // another tab has signed in
}
