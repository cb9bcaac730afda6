// The notice that something rests on a recovery which the user has not named. It changes no result.

/**
 * Returns the end of the first line of a verdict, or "" if it rests on no such recovery.
 * @param {string[]} [unnamed] their hashes
 */
export function sayRecoveries(unnamed = []) {
  return unnamed.length > 0 ? "; this rests on a recovery that you have not named" : "";
}

/**
 * Returns the sentences that give the hashes and say whom to ask, or "" if there are none.
 * @param {string[]} [unnamed]
 */
export function explainRecoveries(unnamed = []) {
  if (unnamed.length === 0) return "";
  return `This copy of the chain depends on ${unnamed.map((hash) => `the recovery ${hash}`).join(" and ")}. `
    + "Nobody signs a recovery, so one operator can make one alone and leave out records. "
    + "Ask the operators of other validators which recoveries they have agreed on.";
}
