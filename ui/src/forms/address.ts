import { readNumber } from "./scalars";
import type { Json, JsonObject } from "../format/exact";

const decode = (part: string) => (part === "" ? undefined : decodeURIComponent(part));

/**
 * Parses a database URL such as `postgres://ann@db.example.com:5432/shop` into form fields. Returns
 * `undefined` for a plain host name.
 */
export function parseAddress(inputText: string): JsonObject | undefined {
  if (!/^[a-z]+:\/\/./i.test(inputText.trim())) return undefined;
  try {
    const url = new URL(inputText.trim());
    const addressFields: Readonly<Record<string, Json | undefined>> = {
      host: decode(url.hostname),
      port: readNumber(url.port),
      user: decode(url.username),
      password: decode(url.password),
      dbname: decode(url.pathname.slice(1)),
      ...Object.fromEntries(url.searchParams),
    };
    const isDefined = (pair: [string, Json | undefined]): pair is [string, Json] => pair[1] !== undefined;
    return Object.fromEntries(Object.entries(addressFields).filter(isDefined));
  } catch {
    return undefined;
  }
}
