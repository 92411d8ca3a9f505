// Runs a node process and captures its output.
import { spawn } from "node:child_process";
import { front } from "./front.mjs";

/** Timeout for any node operation. */
const PATIENCE_MS = 30_000;

/** The binary under test. */
export function binary() {
  const path = process.env.HERMOD_BIN;
  if (!path) throw new Error("HERMOD_BIN has to name the hermod binary to test against");
  return path;
}

/** Starts a node in `directory`. */
export function run(directory, options) {
  const node = spawn(binary(), options, { cwd: directory, stdio: ["ignore", "ignore", "pipe"] });
  let said = "";
  let failure;
  node.once("error", (error) => (failure = error));
  node.stderr.on("data", (part) => (said += part));
  const ended = new Promise((resolve) => node.once("close", resolve));
  return {
    pid: node.pid,
    said: () => said,
    /** Waits until `look` returns a value. On timeout, fails with the node's output. */
    async until(what, look) {
      const deadline = Date.now() + PATIENCE_MS;
      while (Date.now() < deadline && failure === undefined && node.exitCode === null) {
        const found = await look(said);
        if (found) return found;
        await new Promise((resolve) => setTimeout(resolve, 25));
      }
      node.kill("SIGKILL");
      throw failure ?? new Error(`gave up waiting for ${what}:\n${said}`);
    },
    async kill() {
      node.kill("SIGKILL");
      await ended;
    },
    async stop() {
      node.kill("SIGTERM");
      const timer = setTimeout(() => node.kill("SIGKILL"), PATIENCE_MS);
      await ended;
      clearTimeout(timer);
    },
  };
}

/**
 * Where the UI is served: at `E2E_URL` if set (a development server that proxies `/api` to the node on
 * `E2E_PORT`); by the node if the UI is embedded; otherwise, or if `E2E_DIST` is set, by a small proxy that
 * serves `dist`.
 */
export async function pagesOf(origin) {
  const itself = { url: process.env.E2E_URL ?? origin, close: () => undefined };
  if (process.env.E2E_URL) return itself;
  const page = process.env.E2E_DIST ? "" : await (await fetch(`${origin}/`)).text();
  return page.includes('id="root"') ? itself : front(origin);
}
