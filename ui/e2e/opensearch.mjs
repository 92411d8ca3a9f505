// A dedicated OpenSearch server on free ports in a temporary directory, started as in the Rust tests.
import { execFileSync, spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { freePort } from "./postgres.mjs";

/** Startup timeout. */
const PATIENCE_MS = 120_000;

/** A small heap and JVM options for fast startup. */
const JAVA = ["-Xms128m", "-Xmx384m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xlog:disable"];

/** Starts a server without TLS or authentication. The project's script installs it on first use. */
export async function startOpenSearch() {
  const script = fileURLToPath(new URL("../../scripts/opensearch", import.meta.url));
  const installed = execFileSync(script, { encoding: "utf8" }).trim();
  const folder = mkdtempSync(join(tmpdir(), "hermod-opensearch-"));
  const port = await freePort();
  const settings = {
    "http.port": port,
    "transport.port": await freePort(),
    "network.host": "127.0.0.1",
    "discovery.type": "single-node",
    // The host's disk usage is irrelevant here.
    "cluster.routing.allocation.disk.threshold_enabled": false,
  };
  const program = [`-XX:SharedArchiveFile=${installed}/classes.jsa`, "-cp", `${installed}/libs/*`, "Server"];
  const told = Object.entries(settings).map(([name, value]) => `${name}=${value}`);
  const server = spawn("java", [...JAVA, ...program, ...told], { cwd: folder, stdio: "ignore" });
  const ended = new Promise((resolve) => server.once("close", resolve));
  const url = `http://127.0.0.1:${port}`;
  const stop = async () => {
    server.kill("SIGKILL");
    await ended;
    rmSync(folder, { recursive: true, force: true });
  };
  const isReady = () =>
    fetch(`${url}/_cluster/health?wait_for_status=yellow&timeout=1s`).then(
      (answer) => answer.ok,
      () => false,
    );
  const deadline = Date.now() + PATIENCE_MS;
  while (!(await isReady())) {
    if (Date.now() > deadline || server.exitCode !== null) {
      await stop();
      throw new Error("OpenSearch does not start");
    }
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
  return {
    url,
    stop,
    /** Returns the documents in an index that contain a word, or none if the index does not exist. */
    async find(index, word) {
      await fetch(`${url}/${index}/_refresh`, { method: "POST" });
      const answer = await fetch(`${url}/${index}/_search?q=${encodeURIComponent(word)}`);
      const { hits } = await answer.json();
      return (hits?.hits ?? []).map((hit) => hit._source);
    },
  };
}
