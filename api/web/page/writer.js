// The key of this browser in the view Records: create it, get it admitted, export it.

import { admission } from "./admission.js";
import { fill, h } from "./dom.js";
import { exportOffer, keyForm, saveKey } from "./keyform.js";
import { deleteKey, isUnsaved, storedKey, watchKey } from "./keys.js";
import { traits } from "./traits.js";
import { accountLink } from "./ui.js";

export class WriterPanel {
  /** @param {import("./main.js").App} app @param {() => void} changed is called later, when key or mayWrite changes */
  constructor({ live }, changed) {
    this.live = live;
    this.changed = () => {};
    /** @type {import("./keys.js").Key | null} */
    this.key = null;
    this.mayWrite = false;
    this.organisation = "";
    this.ofKey = new AbortController();
    this.element = h("section", { id: "writer", "aria-label": "Your key", tabindex: "-1" });
    this.draw();
    this.changed = changed;
    watchKey(() => this.draw());
  }

  /** Removes the offer to export a new key if the user has answered it in another view. */
  dropAnsweredOffer() {
    if (this.key && !isUnsaved(this.key)) this.element.querySelector("#keyoffer")?.remove();
  }

  /** @param {boolean} mayWrite @param {string} [organisation] */
  allow(mayWrite, organisation = "") {
    [this.mayWrite, this.organisation] = [mayWrite, organisation];
    this.element.className = this.key === null || !mayWrite ? "card" : "ready";
    this.changed();
  }

  draw() {
    const focused = this.element.contains(document.activeElement);
    this.ofKey.abort();
    this.ofKey = new AbortController();
    const key = this.key = storedKey();
    this.allow(key !== null && !traits.organisations && !traits.ended);
    if (traits.ended) { // the key can still be exported
      this.element.className = "ready";
      fill(this.element, key && this.keyInfo(key));
    } else if (key === null) {
      fill(this.element, h("h2", {}, "Do you want to record?"), keyForm(traits.organisations
        ? "Everybody here can check documents. To record them, you create a key, and your organisation admits it once." : undefined));
    } else {
      if (traits.organisations) this.element.className = "ready"; // most keys are admitted, so the page does not jump
      fill(this.element,
        traits.organisations && admission(this.live, key, (name) => this.allow(name !== "", name), this.ofKey.signal),
        this.keyInfo(key),
        exportOffer(key));
    }
    if (focused) this.element.focus();
  }

  /** @param {import("./keys.js").Key} key */
  keyInfo(key) {
    return h("details", { id: "keyinfo" }, h("summary", {}, "Your key"),
      h("p", {}, "Your account is ", accountLink(key.address), ". Everybody who uses this browser profile can use its key."),
      h("p", { class: "pager" },
        h("button", {
          type: "button", class: "small",
          click: () => saveKey(key),
        }, "Export key"),
        h("button", {
          type: "button", class: "small",
          click: () => {
            if (window.confirm("Delete the key? Without an exported copy, nobody can use this account again.")) deleteKey();
          },
        }, "Delete key")));
  }
}
