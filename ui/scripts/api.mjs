// Generates the API types from `openapi.json`, which a node test keeps up to date.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import openapi, { astToString } from "openapi-typescript";

const types = await openapi(new URL("../openapi.json", import.meta.url), {
  defaultNonNullable: false,
});
const file = new URL("../src/api/schema.d.ts", import.meta.url);
const text = astToString(types);

// A newer file would make the UI build again.
if (!existsSync(file) || readFileSync(file, "utf8") !== text) writeFileSync(file, text);
