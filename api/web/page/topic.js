// The line on the gossip topic blocks.

import { ago, count, nodeName, plural, short } from "./format.js";
import { nodeLabel, nodeNames } from "./names.js";

/**
 * Says what has become of the topic's blocks, or returns "" for a node that does not tell.
 * @param {import("./api.js").Status} status @param {import("./names.js").NamedNode[]} nodes the known ones
 * @param {number} now Unix ms
 */
export function topicSummary({ blocks_topic: topic }, nodes, now) {
  if (!topic) return "";
  const { dropped = 0, dropped_after_relay: failed = 0, last_drop: drop } = topic;
  const outcomes = `Since its start, this node has accepted ${plural(topic.accept - failed, "block")} from the gossip topic “blocks”`
    + (dropped === 0 ? ` and rejected ${count(topic.reject)}.`
      : `, rejected ${count(topic.reject)}, and dropped ${count(dropped)} without blaming a peer.`)
    + (drop ? ` The last drop was ${ago(Date.parse(drop.at), now)}, for the reason “${drop.reason}”.` : "");
  const last = topic.last_rejection;
  if (!last) return outcomes;
  const name = nodeName(last.agent);
  const isKnown = nodes.some(({ id }) => id === last.peer); // That peer has often been banned, and then its name proves nothing.
  const sender = isKnown || name === "" ? nodeLabel(last.peer, nodeNames(nodes)) : `${name} (${short(last.peer)})`;
  return `${outcomes} The last rejected block broke the rule “${last.rule}”, and came from ${sender} `
    + `${ago(Date.parse(last.at), now)}.`;
}
