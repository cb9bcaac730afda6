// How many more validators may fail before the ledger stops.

import { h, s } from "./dom.js";
import { count } from "./format.js";
import { isQuorum, namesOf, powerOf } from "./validators.js";

/** @typedef {import("./validators.js").ValidatorState} ValidatorState */

/**
 * Returns how many of the working validators may fail, whichever they are, so that the others keep more than two thirds
 * of the power. It is -1 if they are too few already. needed are those whose failure alone would stop the ledger.
 * @param {ValidatorState[]} all
 */
function marginOf(all) {
  const working = all.filter(({ state }) => state === "working").sort((a, b) => b.validator.power - a.validator.power);
  let mayFail = -1;
  while (isQuorum(powerOf(working.slice(mayFail + 1)), all)) mayFail++;
  const needed = working.filter(({ validator }) => !isQuorum(powerOf(working) - validator.power, all));
  return { mayFail, working, needed };
}

/**
 * Returns the margin in a sentence, and the class that colours it. Only impact.js says whether recording is paused.
 * @param {ValidatorState[]} all
 * @param {{conflict?: string, cutOff?: string, isPaused?: boolean}} node what the node says about itself
 */
export function describeMargin(all, { conflict, cutOff, isPaused }) {
  const { mayFail, working, needed } = marginOf(all);
  const tone = all.every(({ state }) => state === "working" || state === "keyless") ? "good" : "busy";
  if (conflict) return { tone: "wrong", words: "Nothing becomes final any more." };
  if (cutOff) return { tone: "wrong", words: "This node reaches too few of the others." };
  const unheard = all.filter(({ state }) => state === "unheard");
  if (!isQuorum(powerOf(working) + powerOf(unheard), all)) return { tone: "wrong", words: "Too few of them are at work for a quorum." };
  if (mayFail < 0) return { tone, words: `This node has not heard from ${namesOf(unheard)} yet, so it cannot tell how many may fail.` };
  if (isPaused) return { tone: "busy", words: "They seem to be a quorum, but no record is completed here." };
  if (mayFail > 0) return { tone, words: `${count(mayFail)} ${tone === "good" ? "of them" : "more"} may fail without stopping the ledger.` };
  if (needed.length < working.length) return { tone, words: `The ledger depends on ${namesOf(needed)}.` };
  return { tone, words: `They are a quorum, but ${tone === "good" ? "none" : "no more"} may fail.` };
}

/**
 * Returns a bar with a part for each validator, as wide as its power, and a mark at two thirds.
 * @param {ValidatorState[]} all
 */
export function quorumBar(all) {
  const total = powerOf(all);
  const percent = (/** @type {number} */ power) => (100 * power / total).toFixed(2) + "%";
  const ordered = [...all].sort((a, b) => Number(b.state === "working") - Number(a.state === "working"));
  const parts = ordered.map(({ validator, state }, i) =>
    s("rect", { class: state, x: percent(powerOf(ordered.slice(0, i))), y: 4, width: percent(validator.power), height: 12, rx: 4 }));
  return h("div", { class: "quorum", "aria-hidden": "true" },
    s("svg", {}, parts, s("line", { x1: "66.67%", x2: "66.67%", y1: 0, y2: 22 })),
    h("span", {}, "quorum"));
}
