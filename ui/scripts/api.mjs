// Generates the API types from `openapi.json`, which a node test keeps up to date.
import { writeFileSync } from "node:fs";
import openapi, { astToString } from "openapi-typescript";

const types = await openapi(new URL("../openapi.json", import.meta.url), {
  defaultNonNullable: false,
});
writeFileSync(new URL("../src/api/schema.d.ts", import.meta.url), astToString(types));
