// A browser without Playwright. Playwright makes a tab record every request in its own heap, which would
// distort the measurement.
import { spawn } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CHROMIUM, DESKTOP } from "../fixtures/browser.mjs";

const FLAGS = [
  "--headless",
  "--remote-debugging-pipe",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-extensions",
  "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
];

/** Speaks the DevTools protocol over the browser's pipes. Returns a factory for session clients. */
function connectCdp([, , , input, output]) {
  const events = new EventEmitter();
  let [lastId, partial] = [0, ""];
  output.setEncoding("utf8").on("data", (text) => {
    const messages = (partial + text).split("\0");
    partial = messages.pop();
    for (const { id, sessionId, method, params, ...response } of messages.map((item) => JSON.parse(item))) {
      if (id === undefined) events.emit(`${sessionId} ${method}`, params);
      else events.emit(`response ${id}`, response);
    }
  });
  output.on(
    "close",
    () => events.listenerCount("error") > 0 && events.emit("error", new Error("the browser exited")),
  );
  return (sessionId) => ({
    on: (event, listener) => events.on(`${sessionId} ${event}`, listener),
    off: (event, listener) => events.off(`${sessionId} ${event}`, listener),
    async send(method, params) {
      lastId += 1;
      input.write(`${JSON.stringify({ id: lastId, sessionId, method, params })}\0`);
      const [{ result, error }] = await once(events, `response ${lastId}`);
      if (error) throw new Error(`${method}: ${error.message}`);
      return result;
    },
  });
}

/**
 * Starts the browser with `extraFlags`. `send` issues browser-level commands, and `open` returns a client for
 * a new tab.
 */
export function launchCdpBrowser(extraFlags = []) {
  const profile = mkdtempSync(join(tmpdir(), "hermod-browser-"));
  const flags = [...CHROMIUM.args, ...FLAGS, ...extraFlags, `--user-data-dir=${profile}`, "about:blank"];
  const child = spawn(CHROMIUM.executablePath, flags, {
    stdio: ["ignore", "ignore", "pipe", "pipe", "pipe"],
  });
  // Child processes also write to the profile, and keep stderr open until they exit.
  const exited = once(child, "close");
  child.stderr.resume();
  const session = connectCdp(child.stdio);
  const { send } = session(undefined);
  return {
    send,
    async open(url, cookies) {
      // Each context has its own process and heap.
      const context = await send("Target.createBrowserContext");
      await send("Storage.setCookies", { ...context, cookies });
      const target = await send("Target.createTarget", { ...context, url: "about:blank", newWindow: true });
      const tab = session((await send("Target.attachToTarget", { ...target, flatten: true })).sessionId);
      await tab.send("Emulation.setDeviceMetricsOverride", {
        ...DESKTOP,
        deviceScaleFactor: 1,
        mobile: false,
      });
      await tab.send("Page.navigate", { url });
      return tab;
    },
    async close() {
      child.kill();
      await exited;
      rmSync(profile, { recursive: true, force: true, maxRetries: 5 });
    },
  };
}
