// Benchmark output: a table and a JSON file, in the same formats as `make bench`.
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { availableParallelism, cpus, loadavg, release, totalmem } from "node:os";
import { fileURLToPath } from "node:url";

const DIRECTORY = fileURLToPath(new URL("../../../target/bench", import.meta.url));
const WIDTHS = [18, 30, 10, 10, 10, 9];

const flag = (name) => !["", "0", undefined].includes(process.env[name]);

/** Run settings. A quick run is only a smoke test. */
export const options = {
  quick: flag("QUICK"),
  only: process.env.ONLY || undefined,
  /** How long a tab is observed under load. */
  minutes: Number(process.env.MINUTES || (flag("QUICK") ? 0.5 : 3)),
  /** Disables the JIT, whose machine code would count toward the heap. */
  noJit: flag("NO_JIT"),
};

/** Repetitions per measurement. */
export const runs = options.quick ? 3 : 7;

const round = (value) => (value >= 100 ? Math.round(value) : Number(value.toPrecision(3)));

function line(cells) {
  const padded = cells.map((cell, index) => {
    const text = String(cell);
    return index >= 2 && index <= 4 ? text.padStart(WIDTHS[index]) : text.padEnd(WIDTHS[index] ?? 0);
  });
  return padded.join(" ").trimEnd();
}

function commit() {
  try {
    return execFileSync("git", ["describe", "--always", "--dirty"], { encoding: "utf8" }).trim();
  } catch {
    return "unknown";
  }
}

/** Prints the environment and starts the report. */
export function startReport(browserVersion) {
  const cpu = cpus()[0]?.model ?? "unknown";
  const memory = Math.round(totalmem() / 2 ** 20);
  const settings = ["QUICK", "ONLY", "MINUTES", "NO_JIT"].filter((name) => process.env[name]);
  const command = [...settings.map((name) => `${name}=${process.env[name]}`), "make bench-ui"].join(" ");
  console.log(`bench ui: ${availableParallelism()} cores (${cpu}), ${memory} MiB, linux ${release()}`);
  console.log(`command: ${command}`);
  console.log(`commit ${commit()}, headless Chromium ${browserVersion}, load average ${loadAverage()}`);
  console.log(`medians of ${runs} runs${options.quick ? "; a quick run is a check, not for quoting" : ""}`);
  console.log(line(["workload", "figure", "value", "min", "max", "unit", "limit"]));
  const rows = [];
  return {
    /** Records one or more samples. `limit` is the maximum allowed value. */
    add(workload, figure, unit, measured, limit) {
      const values = [measured].flat().toSorted((a, b) => a - b);
      const [value, min, max] = [values[Math.floor(values.length / 2)], values[0], values.at(-1)].map(round);
      const ratio = limit ? { reference: "limit", ratio: round(value / limit) } : {};
      rows.push({
        workload,
        subject: "hermod",
        figure,
        unit,
        value,
        min,
        max,
        runs: values.length,
        limit,
        ...ratio,
      });
      const verdict = limit === undefined ? "–" : `${limit}${value > limit ? "  MISSED" : ""}`;
      console.log(line([workload, figure, value, min, max, unit, verdict]));
    },
    /** Writes the file, unless this was a partial run. */
    finish() {
      console.log(`load average at the end ${loadAverage()}`);
      if (options.only) return;
      mkdirSync(DIRECTORY, { recursive: true });
      writeFileSync(`${DIRECTORY}/ui.json`, `${JSON.stringify(rows, undefined, 2)}\n`);
      console.log("written: target/bench/ui.json");
    },
  };
}

const loadAverage = () =>
  loadavg()
    .map((load) => load.toFixed(2))
    .join(" ");
