// How another machine joins the network of this node.

import { urlOf } from "./api.js";
import { h } from "./dom.js";
import { isLoopback, short } from "./format.js";
import { nameOf } from "./validators.js";

/**
 * @typedef {import("./api.js").Status} Status
 * @typedef {import("./live.js").Live} Live
 */

/** The genesis hash of the built-in chain, which every node has. */
const TRIAL = "f399ae0013d5303062e66d1c923bc3e83404f882c7fb856996f8e552f131b6ec";

/**
 * Returns the command that joins the network of this node, up to the address, or "" if that takes an invitation.
 * The node prints the same command when it starts.
 * @param {Status | null} status
 */
export function joinCommand(status) {
  if (!status?.addresses.length || status.members_only) return "";
  const isTrial = status.genesis === TRIAL;
  if (!isTrial && !status.shares_genesis) return "";
  if (isLoopback(status.addresses[0])) return "lp2pnode --ephemeral --bootstrap";
  return isTrial ? "lp2pnode --bootstrap" : "lp2pnode join";
}

/**
 * Says that the node's address may not work outside its container, as the node does when it starts.
 * @param {Status | null} status
 */
export function containerAdvice(status) {
  if (!status?.container_address || isLoopback(status.addresses[0])) return "";
  return "This node runs in a container. From outside the container’s network, use the address of its host with the published port instead.";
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
 * @param {Live} live
 */
export function howToJoin(live) {
  const { status } = live;
  const wall = location.hash.startsWith("#/wall");
  const leave = wall && h("a", { class: "leave", href: "#/network" }, "Leave the wall");
  const toWall = h("p", { class: "about" }, h("a", { href: "#/wall" }, "Show this view on a wall"));
  const start = joinCommand(status);
  if (!status || !start) return h("div", { class: "join" }, howToBeInvited(live), toWall, leave);
  const [address] = status.addresses;
  const typed = wall ? address.replace(/^\/ip4\/([\d.]+)\/tcp\/(\d+)\/p2p\/\w+$/, "$1:$2") : address; // people have to type it
  const command = `${start} ${typed}`;
  const advice = containerAdvice(status);
  const local = /^(localhost|127\..*|\[::1\])$/.test(location.hostname);
  const page = location.origin + location.pathname;
  return h("div", { class: "join" },
    local ? wall && qrCode(command) : qrCode(page),
    h("div", {},
      h("p", {},
        isLoopback(address) ? "To join on this machine: " : "To join from another machine: ",
        h("code", {}, command)),
      advice !== "" && h("p", {}, advice),
      toWall,
      !local && h("p", {}, "Open this page on a phone: ", h("code", {}, page)),
      local && wall && h("p", { class: "quiet" },
        "For phones, start this node with ",
        h("code", {}, "--api 0.0.0.0:9471"),
        " and open this page at the machine’s network address.")),
    leave);
}
