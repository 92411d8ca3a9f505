import { isLosslessNumber, parse, stringify, type LosslessNumber } from "lossless-json";

/** A JSON value with exact numbers. */
export type Json = null | boolean | string | number | LosslessNumber | Json[] | JsonObject;
export interface JsonObject {
  [name: string]: Json;
}

/** Parses JSON, preserving the text of numbers. */
export function parseExact(text: string): Json {
  return parse(text) as Json;
}

/** Pretty-prints JSON, preserving the text of numbers. */
export function printExact(value: Json): string {
  return stringify(value, null, 2) ?? "";
}

/** Whether a value is a JSON object. */
export function isObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !isLosslessNumber(value);
}

/** An object's field, or `undefined`. */
export function member(value: Json | undefined, name: string): Json | undefined {
  return isObject(value) && Object.hasOwn(value, name) ? value[name] : undefined;
}

/** A scalar as a string. */
export function scalar(value: Json | undefined): string {
  if (value === undefined || value === null) return "";
  if (typeof value === "string") return value;
  return typeof value === "object" && !isLosslessNumber(value) ? (stringify(value) ?? "") : String(value);
}

/** Returns the object without the given fields. */
export function without(value: JsonObject, names: readonly string[]): JsonObject {
  return Object.fromEntries(Object.entries(value).filter(([name]) => !names.includes(name)));
}
