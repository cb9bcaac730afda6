// What kind of chain the node's page shows. The views choose their words by it.

/** The page sets these once, before its first view. It loads itself again if the node changes its chain. */
export const traits = {
  byTurns: false, // validators take turns, so nobody mines
  validators: true, // they finalize blocks; without them, only a pinned block outweighs work
  organisations: false, // only their keys write, and they need no coins
  ended: false, // the validators have ended the ledger; the page loads itself again if that changes
  lab: false, // the node is one of lp2pnode lab
  coins: true, // the genesis or the rewards give some to somebody
};

/**
 * Returns the first value on a mined chain, and the second where validators take turns.
 * @template A, B
 * @param {A} mined @param {B} byTurns
 */
export function ifMined(mined, byTurns) {
  return traits.byTurns ? byTurns : mined;
}
