// The ports that the fixtures reserve must be reachable with `fetch`, which blocks the same ones as browsers.
import assert from "node:assert/strict";
import { test } from "node:test";
import { FIRST_PORT, LAST_PORT } from "./fixtures/port.mjs";

const SMTP_PORT = 25;

/** Whether `fetch` refuses the port. Its dispatcher never connects, so other tests' servers get no request. */
async function isBlocked(port) {
  let dispatched = false;
  const dispatcher = {
    dispatch() {
      dispatched = true;
      throw new Error("not connecting");
    },
  };
  await assert.rejects(fetch(`http://127.0.0.1:${port}/`, { dispatcher }));
  return !dispatched;
}

test("fetch accepts every port that a test can reserve", async () => {
  assert.ok(await isBlocked(SMTP_PORT), "the probe recognizes a blocked port");

  const blocked = [];
  for (let port = FIRST_PORT; port <= LAST_PORT; port++) {
    if (await isBlocked(port)) blocked.push(port);
  }
  assert.deepEqual(blocked, []);
});
