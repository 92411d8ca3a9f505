import { readNumber } from "../../../forms/scalars";
import type { Json, JsonObject } from "../../../format/exact";

const plain = (part: string) => (part === "" ? undefined : decodeURIComponent(part));

/**
 * Parses a database URL such as `postgres://ann@db.example.com:5432/shop` into form fields. Returns
 * `undefined` for a plain host name.
 */
export function addressOf(typed: string): JsonObject | undefined {
  if (!/^[a-z]+:\/\/./i.test(typed.trim())) return undefined;
  try {
    const url = new URL(typed.trim());
    const addressFields: Readonly<Record<string, Json | undefined>> = {
      host: plain(url.hostname),
      port: readNumber(url.port),
      user: plain(url.username),
      password: plain(url.password),
      dbname: plain(url.pathname.slice(1)),
      ...Object.fromEntries(url.searchParams),
    };
    const isSaid = (pair: [string, Json | undefined]): pair is [string, Json] => pair[1] !== undefined;
    return Object.fromEntries(Object.entries(addressFields).filter(isSaid));
  } catch {
    return undefined;
  }
}
