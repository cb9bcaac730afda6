// The form that gives this browser a key.

import { h, setText } from "./dom.js";
import { makeKey, readKey, storedKey, storeKey } from "./keys.js";

/**
 * Lets the user create or import a key, and then calls redraw.
 * @param {() => void} redraw @param {string} [why] the user needs a key
 */
export function keyForm(redraw, why = "You need a key to sign with.") {
  const message = h("p", { class: "error", role: "alert", hidden: true });
  const text = /** @type {HTMLInputElement} */ (h("input", { type: "password", id: "importkey", autocomplete: "off" }));
  return h("div", {},
    h("p", {}, why),
    h("p", { class: "about" },
      "Your browser stores the key, and never sends it to the node. Everybody who uses this browser profile can use it."),
    h("p", {},
      h("button", {
        type: "button", id: "makekey", class: "primary",
        click: () => {
          if (storedKey() === null) makeKey(); // another tab may have been faster
          redraw();
        },
      }, "Create a key")),
    h("details", {},
      h("summary", {}, "Import a key from the command line"),
      h("form", {
        submit: (/** @type {Event} */ e) => {
          e.preventDefault();
          try {
            storeKey(readKey(text.value));
            redraw();
          } catch (error) {
            message.hidden = false;
            setText(message, /** @type {Error} */ (error).message);
          }
        },
      },
        h("label", { for: "importkey" }, "Output of lp2pnode key export --no-passphrase"),
        text,
        h("button", {}, "Import"),
        message)));
}
