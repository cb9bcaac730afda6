// The governance votes of a node's status, as the page lists and counts them.

/** @typedef {import("./api.js").Vote} Vote */

/**
 * Returns the votes, with the two ballots of an application as one. An organisation that applies with a validator needs a
 * ballot on each. The chain does not link them, so they are joined only while they have the same voters, and the text
 * claims no more than that.
 * @param {Vote[]} votes @returns {Vote[]}
 */
export function joinApplications(votes) {
  const open = votes.filter((vote) => !vote.decided_at);
  const onValidators = open.filter((vote) => vote.kind === "validator" && vote.power);
  const shown = new Map(votes.map((vote) => [vote, vote]));
  for (const first of open.filter((vote) => vote.administrator)) {
    const second = onValidators.find((vote) => vote.voters.join() === first.voters.join());
    if (!second) continue;
    shown.delete(second);
    shown.set(first, {
      ...first,
      goal: `${first.goal}, and to ${second.goal}`,
      detail: `${first.detail}. The same voters also want to ${second.goal}`,
      fix: first.fix && `${first.fix}. As for the validator, ${second.fix}`,
    });
  }
  return [...shown.values()];
}
