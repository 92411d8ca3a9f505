// A dedicated Redis server on a free port in a temporary directory.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "./postgres.mjs";

/** Starts a server without authentication. */
export async function startRedis() {
  const folder = mkdtempSync(join(tmpdir(), "hermod-redis-"));
  const port = await freePort();
  const flags = ["--bind", "127.0.0.1", "--port", String(port), "--appendonly", "yes"];
  const server = spawn("redis-server", flags, { cwd: folder, stdio: ["ignore", "pipe", "inherit"] });
  const ended = once(server, "close");
  let said = "";
  await new Promise((resolve, reject) => {
    server.stdout.on("data", (piece) => (said += piece).includes("Ready to accept") && resolve());
    ended.then(() => reject(new Error(`Redis does not start: ${said}`)), reject);
  });
  return {
    address: `127.0.0.1:${port}`,
    async stop() {
      server.kill("SIGKILL");
      await ended;
      rmSync(folder, { recursive: true, force: true });
    },
  };
}
