// I10: the browser's backup of an unsaved draft holds no secret. Secrets are stored only by the server.
import type { Connector } from "../api/connections";
import { isObject, member, scalar, without, type Json, type JsonObject } from "../format/exact";
import { withMember } from "../forms/schema";
import { listOf, mapConfigs, SIDES, withDrafted } from "./drafted";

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
  let draft = withMember(backup, "sample", stored["sample"]);
  // A change to a saved source or sink that cannot be completed would remove its credentials when published.
  for (const side of SIDES) {
    for (const { id, etag, config } of listOf(backup, side)) {
      const isPartial = isObject(config) && Object.values(config).includes(WITHHELD);
      const isStored = listOf(stored, side).some((item) => item["id"] === id);
      if (etag !== undefined && isPartial && !isStored)
        draft = withDrafted(draft, side, scalar(id), undefined);
    }
  }

  return mapConfigs(draft, (config, { id }, side) => {
    const storedConfig = listOf(stored, side).find((item) => item["id"] === id)?.["config"];
    return Object.keys(config)
      .filter((key) => config[key] === WITHHELD)
      .reduce((restored, key) => withMember(restored, key, member(storedConfig, key)), config);
  });
}
