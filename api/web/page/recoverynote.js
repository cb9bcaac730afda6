// The line above every view which says that the node's chain rests on a recovery. Few pages need it, so it is loaded later.

import { h, update } from "./dom.js";
import { explainRecoveries } from "./wordsrecovery.js";

/**
 * Draws the line, or removes it if there are no recoveries.
 * @param {Element} line @param {string[]} recoveries the hashes of those that the node has adopted
 */
export function drawRecoveries(line, recoveries) {
  update(line, recoveries.length > 0 && h("details", {},
    h("summary", {}, "What this node shows rests on a recovery, which nobody signs."),
    h("p", {}, explainRecoveries(recoveries))));
}
