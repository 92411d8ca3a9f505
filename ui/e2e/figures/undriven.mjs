// A browser without Playwright. Playwright makes a tab record every request in its own heap, which would
// distort the measurement.
import { spawn } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CHROMIUM, WIDE } from "../browser.mjs";

const FLAGS = [
  "--headless",
  "--remote-debugging-pipe",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-extensions",
  "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
];

/** Speaks the DevTools protocol over the browser's pipes. Returns a factory for session clients. */
function speak([, , , input, output]) {
  const heard = new EventEmitter();
  let [asked, rest] = [0, ""];
  output.setEncoding("utf8").on("data", (text) => {
    const messages = (rest + text).split("\0");
    rest = messages.pop();
    for (const { id, sessionId, method, params, ...answer } of messages.map((each) => JSON.parse(each))) {
      if (id === undefined) heard.emit(`${sessionId} ${method}`, params);
      else heard.emit(`answer ${id}`, answer);
    }
  });
  output.on(
    "close",
    () => heard.listenerCount("error") > 0 && heard.emit("error", new Error("the browser has ended")),
  );
  return (sessionId) => ({
    on: (event, listener) => heard.on(`${sessionId} ${event}`, listener),
    off: (event, listener) => heard.off(`${sessionId} ${event}`, listener),
    async send(method, params) {
      asked += 1;
      input.write(`${JSON.stringify({ id: asked, sessionId, method, params })}\0`);
      const [{ result, error }] = await once(heard, `answer ${asked}`);
      if (error) throw new Error(`${method}: ${error.message}`);
      return result;
    },
  });
}

/**
 * Starts the browser with `more` flags. `send` issues browser-level commands, and `open` returns a client for
 * a new tab.
 */
export function undriven(more = []) {
  const profile = mkdtempSync(join(tmpdir(), "hermod-browser-"));
  const flags = [...CHROMIUM.args, ...FLAGS, ...more, `--user-data-dir=${profile}`, "about:blank"];
  const child = spawn(CHROMIUM.executablePath, flags, {
    stdio: ["ignore", "ignore", "pipe", "pipe", "pipe"],
  });
  // Child processes also write to the profile, and keep stderr open until they exit.
  const ended = once(child, "close");
  child.stderr.resume();
  const session = speak(child.stdio);
  const { send } = session(undefined);
  return {
    send,
    async open(url, cookies) {
      // Each context has its own process and heap.
      const context = await send("Target.createBrowserContext");
      await send("Storage.setCookies", { ...context, cookies });
      const target = await send("Target.createTarget", { ...context, url: "about:blank", newWindow: true });
      const tab = session((await send("Target.attachToTarget", { ...target, flatten: true })).sessionId);
      await tab.send("Emulation.setDeviceMetricsOverride", { ...WIDE, deviceScaleFactor: 1, mobile: false });
      await tab.send("Page.navigate", { url });
      return tab;
    },
    async close() {
      child.kill();
      await ended;
      rmSync(profile, { recursive: true, force: true, maxRetries: 5 });
    },
  };
}
