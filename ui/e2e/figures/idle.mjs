// An idle node's memory usage, before and after a login.
import { readFileSync } from "node:fs";
import { setUp, settled, visitor } from "../browser.mjs";
import { startNode } from "../node.mjs";

/** Idle time before measuring. */
const REST_MS = 5_000;

function resident(pid) {
  const [, kib] = /^VmRSS:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"));
  return (Number(kib) * 1024) / 1e6;
}

/** Measures an idle node in standalone mode. */
export async function idle(report, browser) {
  const node = await startNode();
  try {
    await new Promise((resolve) => setTimeout(resolve, REST_MS));
    report.add("idle", "node, resident", "MB", resident(node.pid), 80);
    const page = await visitor(browser, node);
    await setUp(page, node);
    await settled(page);
    await page.context().close();
    await new Promise((resolve) => setTimeout(resolve, REST_MS));
    report.add("idle", "after somebody has logged in", "MB", resident(node.pid), 80);
  } finally {
    await node.stop();
  }
}
