// How another machine joins the network of this node.

import { urlOf } from "./api.js";
import { h } from "./dom.js";
import { isLoopback, short } from "./format.js";
import { traits } from "./traits.js";
import { nameOf } from "./validators.js";

/**
 * @typedef {import("./api.js").Status} Status
 * @typedef {import("./live.js").Live} Live
 */

/**
 * Returns the command that joins the network of this node.
 * @param {Status | null} status @param {string} chainID
 */
function joinCommand(status, chainID) {
  const address = status && (status.addresses.find((a) => !isLoopback(a)) || status.addresses[0]);
  return "lp2pnode" + (chainID === "lan" ? "" : " --genesis FILE") + (address ? " --bootstrap " + address : "");
}

/**
 * Returns the picture of a QR code, which the node draws. If the node cannot, the picture removes itself.
 * @param {string} text
 */
function qrCode(text) {
  return h("img", {
    class: "qr", src: urlOf("/web/qr.png?" + new URLSearchParams({ text })), alt: "QR code of " + text,
    error: (/** @type {Event} */ e) => /** @type {Element} */ (e.target).remove(),
  });
}

/**
 * Says where to get an invitation. Where only members are admitted, only the owner of the network can make one.
 * @param {Live} live
 */
export function howToBeInvited({ status, validators }) {
  const owner = validators?.validators.find((v) => v.address === status?.owner);
  const ownerName = owner ? nameOf(owner) : short(status?.owner ?? "");
  const mayInvite = !status?.members_only || status.owner === status.peer_id;
  return h("p", {},
    status?.members_only && "Only members can connect. ",
    "To let another machine join, run ", h("code", {}, "lp2pnode invite"),
    mayInvite ? " on this node’s machine." : ` on the node of the network’s owner${ownerName && ", " + ownerName}.`);
}

/**
 * Shows how others join. The QR code leads to this page. If the page is at an address that only this
 * machine reaches, the code on a wall has the command.
 * @param {Live} live @param {import("./api.js").Params} params
 */
export function howToJoin(live, params) {
  const { status } = live;
  const wall = location.hash.startsWith("#/wall");
  const leave = wall && h("a", { class: "leave", href: "#/network" }, "Leave the wall");
  const toWall = h("p", { class: "about" }, h("a", { href: "#/wall" }, "Show this view on a wall"));
  // An invitation also gives a ledger's new node its genesis file and a final block to trust.
  if (traits.byTurns || status?.members_only) return h("div", { class: "join" }, howToBeInvited(live), toWall, leave);
  let command = joinCommand(status, params.chain_id);
  const local = /^(localhost|127\..*|\[::1\])$/.test(location.hostname);
  const page = location.origin + location.pathname;
  if (wall) command = command.replace(/\/ip4\/([\d.]+)\/tcp\/(\d+)\/p2p\/\w+$/, "$1:$2"); // people have to type it
  return h("div", { class: "join" },
    local ? wall && qrCode(command) : qrCode(page),
    h("div", {},
      h("p", {},
        status?.addresses.every(isLoopback) ? "To join on this machine: " : "To join from another machine: ",
        h("code", {}, command)),
      toWall,
      !local && h("p", {}, "Open this page on a phone: ", h("code", {}, page)),
      local && wall && h("p", { class: "quiet" },
        "For phones, start this node with ",
        h("code", {}, "--api 0.0.0.0:9471"),
        " and open this page at the machine’s network address.")),
    leave);
}
