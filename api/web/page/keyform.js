// The form that gives this browser a key.

import { h, setText } from "./dom.js";
import { containsKey, exportKey, forgetUnsaved, importKey, isUnsaved, makeKey, readKey } from "./keys.js";
import { saveAs } from "./ui.js";

/**
 * Saves a key as a file.
 * @param {import("./keys.js").Key} key
 */
export function saveKey(key) {
  saveAs(`lp2pnode-${key.address.slice(-8)}.key`, exportKey(key) + "\n");
  closeOffer();
}

function closeOffer() {
  const offer = document.getElementById("keyoffer");
  forgetUnsaved();
  if (offer?.contains(document.activeElement)) /** @type {HTMLElement | null} */ (offer.closest("#writer") ?? document.querySelector("h1"))?.focus();
  offer?.remove();
}

/**
 * Offers to export a new key, until the user has done that or declined.
 * @param {import("./keys.js").Key | null} key
 */
export function exportOffer(key) {
  return key !== null && isUnsaved(key) && h("div", { id: "keyoffer" },
    h("p", {}, h("b", {}, "Keep a copy of your new key."),
      " Only this browser has it, and browsers delete the data of sites, Safari after seven days without a visit.",
      " Everybody who gets the file can use the key."),
    h("p", { class: "pager" },
      h("button", { type: "button", id: "savekey", class: "small", click: () => saveKey(key) }, "Save a copy"),
      h("button", { type: "button", id: "skipkey", class: "small", click: closeOffer }, "No, thanks")));
}

/**
 * Returns a warning if the key of this browser is an administration key, or is proposed as one.
 * @param {import("./api.js").Writer | undefined} writer
 */
export function administrationKeyWarning(writer) {
  return (writer?.state === "administrator" || writer?.state === "proposed") && h("p", { class: "caution", id: "adminwarning" },
    `This is an administration key of ${writer.organisation}, and this browser stores it unencrypted. Make sure that you have a copy, `,
    "delete it under “Your key” in Records, and use a key of your own. Admitting and revoking writers needs no stored key.");
}

/** Empties any field that gets a secret key but is not meant for one, because its text may be sent, stored or recorded. */
export function refuseMisplacedKeys() {
  document.addEventListener("input", ({ target: field }) => {
    if (!(field instanceof HTMLInputElement || field instanceof HTMLTextAreaElement)) return;
    field.setCustomValidity("");
    if (field.type === "password" || !containsKey(field.value)) return;
    field.value = "";
    field.setCustomValidity("This field is not meant for a secret key, so it has been emptied.");
    field.reportValidity();
    field.addEventListener("blur", () => field.setCustomValidity(""), { once: true });
  }, { capture: true }); // before the field's own listeners
}

/**
 * Lets the user create or import a key. The view learns of that key through watchKey.
 * @param {string} [why] the user needs a key
 */
export function keyForm(why = "You need a key to sign with.") {
  const message = h("p", { class: "error", role: "alert", hidden: true });
  const text = /** @type {HTMLInputElement} */ (h("input", { type: "password", id: "importkey", autocomplete: "off" }));
  return h("div", {},
    h("p", {}, why),
    h("p", { class: "about" },
      "Your browser stores the key, and never sends it to the node. Everybody who uses this browser profile can use it."),
    h("p", {}, h("button", { type: "button", id: "makekey", class: "primary", click: makeKey }, "Create a key")),
    h("details", {},
      h("summary", {}, "Import a key from the command line"),
      h("form", {
        submit: (/** @type {Event} */ e) => {
          e.preventDefault();
          try {
            importKey(readKey(text.value), () => window.confirm(
              "This browser has another key by now. Replace it? Without an exported copy, nobody can use its account again."));
          } catch (error) {
            message.hidden = false;
            setText(message, /** @type {Error} */ (error).message);
          }
        },
      },
        h("label", { for: "importkey" }, "Text of a saved key, or output of lp2pnode key export --no-passphrase"),
        text,
        h("button", {}, "Import"),
        message)));
}
