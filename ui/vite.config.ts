import { createHash } from "node:crypto";
import { readdirSync, readFileSync, unlinkSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { brotliCompressSync, gzipSync } from "node:zlib";
import react from "@vitejs/plugin-react";
import postcss from "postcss";
import type { Plugin } from "vite";
import { defineConfig } from "vitest/config";
import { chunkGroups } from "./scripts/chunks.ts";
import described from "./src/editor/described.json" with { type: "json" };

/** The node that `npm run dev` proxies to. */
const node = process.env["HERMOD_SERVER"] ?? "http://127.0.0.1:8080";

const PACKED = /\.(br|gz)$/;

/** Matches Mantine's component class names. */
const CLASSES = /m_[0-9a-f]{7,8}/g;

/** Removes the styles of unused components, which are a third of the total. */
function prune(directory: string): void {
  const pagePath = `${directory}/index.html`;
  const names = readdirSync(`${directory}/assets`);
  const code = names
    .filter((name) => name.endsWith(".js"))
    .map((name) => readFileSync(`${directory}/assets/${name}`, "utf8"));
  const used = new Set(code.join("\n").match(CLASSES));
  for (const name of names.filter((each) => each.endsWith(".css"))) {
    const styles = postcss.parse(readFileSync(`${directory}/assets/${name}`, "utf8"));
    styles.walkRules((rule) => {
      const isWorn = (one: string) => (one.match(CLASSES) ?? []).every((each) => used.has(each));
      const selectors = rule.selectors.filter(isWorn);
      if (selectors.length === 0) rule.remove();
      else if (selectors.length < rule.selectors.length) rule.selectors = selectors;
    });
    // Assets are cached indefinitely, so changed content needs a new file name.
    const text = styles.toString();
    const hash = createHash("sha256").update(text).digest("hex").slice(0, 8);
    const renamed = name.replace(/-[^-]*\.css$/, `-${hash}.css`);
    unlinkSync(`${directory}/assets/${name}`);
    writeFileSync(`${directory}/assets/${renamed}`, text);
    const page = readFileSync(pagePath, "utf8");
    writeFileSync(pagePath, page.replaceAll(name, renamed));
  }
}

/** Precompresses every asset, so that the node does not compress while serving. */
function precompress(directory: string): void {
  const pagePath = `${directory}/index.html`;
  const paths = readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((each) => each.isFile() && !PACKED.test(each.name))
    .map((each) => `${each.parentPath}/${each.name}`);
  // The HTML page is compressed last: `scripts/ui` uses it to detect a finished build.
  for (const path of [...paths.filter((each) => each !== pagePath), pagePath]) {
    const bytes = readFileSync(path);
    writeFileSync(`${path}.br`, brotliCompressSync(bytes));
    // Browsers do not accept Brotli over plain HTTP.
    writeFileSync(`${path}.gz`, gzipSync(bytes, { level: 9 }));
  }
}

/** Shrinks the finished build. `UI_PRECOMPRESS=0` skips compression, for a build that is not embedded. */
function packed(): Plugin {
  let directory = "";
  return {
    name: "packed",
    apply: "build",
    configResolved({ root, build }) {
      directory = resolve(root, build.outDir);
    },
    writeBundle() {
      prune(directory);
      if (process.env["UI_PRECOMPRESS"] !== "0") precompress(directory);
    },
  };
}

/**
 * Lets the bundler drop React Flow's unused components, 10 kB with gzip. They share one file with the rest, and
 * wrapping or naming a component counts as a side effect.
 */
function shakeReactFlow(): Plugin {
  return {
    name: "shake-react-flow",
    apply: "build",
    transform: {
      filter: { id: /@xyflow\/react\/dist\/index\.js$/ },
      handler(code) {
        const wrappers = code.match(/(?<=\b(memo|forwardRef) as )\w+/g);
        if (!wrappers) this.error("React Flow no longer imports `memo` or `forwardRef` under another name");
        const calls = new RegExp(`(?<![\\w$.])(${wrappers.join("|")})\\(`, "g");
        return code.replace(calls, "/* @__PURE__ */ $&").replace(/[\w$]+\.displayName=`\w+`/g, "0");
      },
    },
  };
}

/** The step types without their schemas, which the editor loads only with its forms. */
const stepSummaries = described.nodes.map(({ type, title, summary }) => ({ type, title, summary }));

export default defineConfig({
  plugins: [react(), shakeReactFlow(), packed()],
  // React Flow imports a shim for React 18, which React 19 has built in.
  resolve: { alias: { "react-compiler-runtime": "react/compiler-runtime" } },
  define: {
    STEP_SUMMARIES: JSON.stringify(stepSummaries),
    VRL_FUNCTIONS: JSON.stringify(described.functions),
  },
  server: {
    proxy: { "/api": node, "/readyz": node },
    // Error code pages come from the documentation.
    fs: { allow: [".", "../docs/errors"] },
  },
  build: {
    assetsInlineLimit: 0,
    cssCodeSplit: false,
    reportCompressedSize: false,
    chunkSizeWarningLimit: 900,
    rolldownOptions: {
      output: {
        // Every chunk lists the files that it needs, so their names add to each page.
        chunkFileNames: "assets/[hash].js",
        codeSplitting: { groups: chunkGroups(resolve(import.meta.dirname, "src/main.tsx")) },
      },
    },
  },
  test: {
    environment: "jsdom",
    setupFiles: ["src/jsdom.ts"],
    include: ["src/**/*.test.{ts,tsx}"],
    restoreMocks: true,
    // A deadline only ends a failing test, so a loaded machine must not reach it.
    testTimeout: 120_000,
    hookTimeout: 120_000,
    // Share one environment across files. Creating one per file takes several times longer than the tests.
    isolate: false,
  },
});
