// A dedicated node for a test, in an empty directory on a free port.
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pagesOf, run } from "./process.mjs";

const LINK = /http:\/\/([^\s/]+)\/setup#(\S+)/;

/**
 * Starts the binary at `HERMOD_BIN`. `workflows` are documents by file name, and `flags` are extra arguments.
 */
export async function startNode({ workflows = {}, flags = [] } = {}) {
  const directory = mkdtempSync(join(tmpdir(), "hermod-e2e-"));
  mkdirSync(join(directory, "workflows"));
  for (const [name, content] of Object.entries(workflows)) {
    if (content.startsWith("/")) cpSync(content, join(directory, "workflows", name));
    else writeFileSync(join(directory, "workflows", name), content);
  }
  const port = process.env.E2E_URL ? (process.env.E2E_PORT ?? "8080") : "0";
  const usual = ["--mode=standalone", `--port=${port}`, "--grpc-port=off", "--workflows=workflows"];
  const options = [...usual, ...flags];
  const clear = () => rmSync(directory, { recursive: true, force: true });
  let node = run(directory, options);
  try {
    const [, host, token] = await node.until("a setup link", (said) => LINK.exec(said));
    const origin = `http://${host}`;
    const pages = await pagesOf(origin);
    return {
      origin,
      /** The URL of the UI. */
      url: pages.url,
      token,
      directory,
      get pid() {
        return node.pid;
      },
      log: () => node.said(),
      /** Kills the node and restarts it in place. */
      async die() {
        await node.kill();
        const again = options.map((option) =>
          option.startsWith("--port=") ? `--port=${new URL(origin).port}` : option,
        );
        node = run(directory, again);
        await node.until("an answer", () =>
          fetch(`${origin}/readyz`).then(
            (answer) => answer.ok,
            () => false,
          ),
        );
      },
      async stop() {
        pages.close();
        await node.stop();
        clear();
      },
    };
  } catch (error) {
    clear();
    throw error;
  }
}
