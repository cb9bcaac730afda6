// A day of the list's filters has every instant that the list shows with that date.

import assert from "node:assert/strict";
import { test } from "node:test";

import { clock } from "../page/format.js";
import { firstInstant, lastInstant } from "../page/period.js";

const ZONES = `America/Santiago America/Havana America/Asuncion America/Sao_Paulo America/St_Johns America/Goose_Bay America/New_York
  America/Nuuk America/Scoresbysund America/Caracas Atlantic/Azores Europe/Berlin Europe/Dublin Europe/Moscow Africa/Cairo
  Africa/Casablanca Africa/Monrovia Asia/Beirut Asia/Tehran Asia/Amman Asia/Gaza Asia/Pyongyang Asia/Kathmandu Australia/Lord_Howe
  Pacific/Apia Pacific/Chatham Pacific/Kiritimati Pacific/Kwajalein Antarctica/Troll`.split(/\s+/);
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

const dayOf = (/** @type {number} */ time) => clock(time).slice(0, 10);
const offset = (/** @type {number} */ time) => new Date(time).getTimezoneOffset();

test("a day has all its instants at every transition", () => {
  for (const zone of ZONES) {
    process.env.TZ = zone;
    let transitions = 0;
    for (let day = Date.UTC(1965, 0); day < Date.UTC(2045, 0); day += DAY_MS) {
      if (offset(day) === offset(day + DAY_MS)) continue;
      transitions++;
      /** @type {Map<string, number[]>} */
      const instants = new Map();
      for (let at = day - 2 * HOUR_MS; at < day + 26 * HOUR_MS; at += HOUR_MS / 2) {
        for (const time of [at - 1, at]) instants.set(dayOf(time), [instants.get(dayOf(time))?.[0] ?? time, time]);
      }
      for (const [date, [earliest, latest]] of instants) {
        const first = firstInstant(date);
        const last = lastInstant(date);
        assert.ok(first <= earliest && latest <= last, `${date} in ${zone} lacks an instant`);
        assert.deepEqual([dayOf(first), dayOf(last)], [date, date], zone);
      }
    }
    assert.ok(transitions > 0, zone);
  }
});
