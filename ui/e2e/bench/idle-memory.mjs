// An idle node's memory usage, before and after a login.
import { readFileSync } from "node:fs";
import { completeSetup, waitForIdle, newPage } from "../fixtures/browser.mjs";
import { startNode } from "../fixtures/node.mjs";

/** Idle time before measuring. */
const IDLE_MS = 5_000;

function residentMb(pid) {
  const [, kib] = /^VmRSS:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"));
  return (Number(kib) * 1024) / 1e6;
}

/** Measures an idle node in standalone mode. */
export async function idleMemory(report, browser) {
  const node = await startNode();
  try {
    await new Promise((resolve) => setTimeout(resolve, IDLE_MS));
    report.add("idle", "node, resident", "MB", residentMb(node.pid), 80);
    const page = await newPage(browser, node);
    await completeSetup(page, node);
    await waitForIdle(page);
    await page.context().close();
    await new Promise((resolve) => setTimeout(resolve, IDLE_MS));
    report.add("idle", "after a login", "MB", residentMb(node.pid), 80);
  } finally {
    await node.stop();
  }
}
