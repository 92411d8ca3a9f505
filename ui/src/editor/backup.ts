// I10: the browser's backup of an unsaved draft holds no secret. Secrets are stored only by the server.
import type { Connector } from "../api/connections";
import { member, without, type Json, type JsonObject } from "../format/exact";
import { withMember } from "../forms/schema";
import { listOf, mapConfigs } from "./drafted";

/** Takes the place of an option that was left out of a backup. */
const WITHHELD = "$withheld";

/** Whether an option can hold a secret at any depth. An unknown one can. */
const canHoldSecret = (schema: Json | undefined) =>
  schema === undefined || /"(writeOnly|\$ref)"/.test(JSON.stringify(schema));

/** A draft without its sample message, and without the options that can hold secrets. */
export function toBackup(draft: JsonObject, connectors: readonly Connector[]): JsonObject {
  return mapConfigs(without(draft, ["sample"]), (config, { type }, side) => {
    const connector = connectors.find((item) => `${item.direction}s` === side && item.type === type);
    const properties = member(connector?.schema as Json | undefined, "properties");
    return Object.fromEntries(
      Object.entries(config).map(([key, value]) => [
        key,
        canHoldSecret(member(properties, key)) ? WITHHELD : value,
      ]),
    );
  });
}

/** Completes a backup with what the server's draft has of the parts that were left out. */
export function fromBackup(backup: JsonObject, stored: JsonObject): JsonObject {
  return mapConfigs(withMember(backup, "sample", stored["sample"]), (config, { id }, side) => {
    const storedConfig = listOf(stored, side).find((item) => item["id"] === id)?.["config"];
    return Object.keys(config)
      .filter((key) => config[key] === WITHHELD)
      .reduce((restored, key) => withMember(restored, key, member(storedConfig, key)), config);
  });
}
