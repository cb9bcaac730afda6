// The instants of a day in the browser's time zone, by the rule of internal/period.

const DAY_MS = 86_400_000;

/**
 * Returns the zone's offset from UTC in ms, which getTimezoneOffset may round to minutes.
 * @param {number} time Unix ms
 */
function offsetAt(time) {
  const local = new Date(time);
  const reading = new Date(time);
  reading.setUTCFullYear(local.getFullYear(), local.getMonth(), local.getDate());
  return reading.setUTCHours(local.getHours(), local.getMinutes(), local.getSeconds()) - time;
}

/**
 * Returns what a reading of the clock means by the offsets before and after a nearby change, and when that change is.
 * @param {number} reading as Unix ms of a clock in UTC
 */
function instantsOf(reading) {
  let before = reading - DAY_MS;
  let change = reading + DAY_MS;
  const old = offsetAt(before);
  const byNew = reading - offsetAt(change);
  while (change - before > 1) {
    const middle = Math.floor((before + change) / 2);
    if (offsetAt(middle) === old) before = middle;
    else change = middle;
  }
  return { byOld: reading - old, byNew, change };
}

/**
 * Returns the first instant of a day, in Unix ms.
 * @param {string} day such as 2026-03-31
 */
export function firstInstant(day) {
  const { byOld, byNew, change } = instantsOf(Date.parse(`${day}T00:00Z`));
  return byOld < change ? byOld : Math.max(byNew, change);
}

/**
 * Returns the last millisecond of a day, whose last hour may pass twice.
 * @param {string} day such as 2026-03-31
 */
export function lastInstant(day) {
  const { byOld, byNew, change } = instantsOf(Date.parse(`${day}T00:00Z`) + DAY_MS);
  return (byNew > change ? byNew : Math.min(byOld, change)) - 1;
}
