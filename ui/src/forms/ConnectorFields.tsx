import { Box, Text } from "@mantine/core";
import { useContext, useState, type ReactNode } from "react";
import type { Connector } from "../api/connections";
import { scalar, without, type JsonObject } from "../format/exact";
import { childPointer } from "../format/jsonLocation";
import { omit } from "../format/omit";
import { connectionText as text } from "../text/connections";
import { ADDRESS_PARTS, essentialKeys, wholeAddressKey } from "./essentials";
import { Field, FormContext, type FieldProps } from "./Field";
import { problemsAt } from "./fieldErrors";
import { Fold } from "./Fold";
import { HostField } from "./HostField";
import { labelOf } from "./labels";
import { isStoredSecret, unknownKeys, withMember } from "./schema";

interface Props {
  readonly connector: Connector;
  /** The pointer of the configuration within the form. */
  readonly pointer?: string;
  /** Whether the form has a field for an option. */
  readonly offers: (key: string) => boolean;
  readonly config: JsonObject;
  readonly onChange: (next: JsonObject) => void;
  /** More fields for the advanced section, with their pointers. */
  readonly more?: { readonly pointers: readonly string[]; readonly fields: ReactNode };
}

/** A connector's options: the few that it needs, then the rest under "Advanced". */
export function ConnectorFields({
  connector,
  pointer: base = "/config",
  offers,
  config,
  onChange,
  more,
}: Props) {
  const { root, problems, note } = useContext(FormContext);
  const pointerOf = (key: string) => childPointer(base, key);
  const { properties = {}, required = [] } = root;
  // State rather than derived, so that a field does not move while the user types in it.
  const [wholeAddress, setWholeAddress] = useState(() => wholeAddressKey(config));

  const essential = essentialKeys(`${connector.direction}.${connector.type}`, root, wholeAddress).filter(
    offers,
  );
  const advanced = Object.keys(properties).filter((key) => offers(key) && !essential.includes(key));
  const changed = advanced.filter((key) => {
    const byDefault = properties[key]?.["x-new"] ?? properties[key]?.default;
    return config[key] != null && scalar(config[key]) !== scalar(byDefault);
  });
  const errors = problems.filter((problem) => !problem.warning);
  const advancedPointers = [...advanced.map(pointerOf), ...(more?.pointers ?? [])];
  const hasAdvancedError = advancedPointers.some((pointer) => problemsAt(errors, pointer).length > 0);
  const unknown = unknownKeys(root, root, config);

  const applyAddress = (parts: JsonObject, url: string) => {
    if ("dbname" in properties && Object.keys(parts).every((key) => key in properties)) {
      onChange({ ...without(config, ["port"]), ...parts });
      return;
    }

    // The URL has parts without a field, so it is kept whole.
    const key = "connection_string" in properties ? "connection_string" : "uri";
    const removed = isStoredSecret(config["password"]) ? { password: null } : {};
    setWholeAddress(key);
    onChange({ ...without(config, ADDRESS_PARTS), ...removed, [key]: url });
  };

  const field = (key: string) => {
    const schema = properties[key] ?? {};
    const props: FieldProps = {
      // The label of an address's part says enough.
      schema: essential.includes(key) && ADDRESS_PARTS.includes(key) ? omit(schema, "description") : schema,
      label: labelOf(key, connector.type),
      pointer: pointerOf(key),
      value: config[key],
      onChange: (next) => onChange(withMember(config, key, next)),
      required: required.includes(key),
    };
    const isHalf = key !== "host" && ADDRESS_PARTS.includes(key);
    return (
      <Box key={key} miw={0} style={{ gridColumn: isHalf ? undefined : "1 / -1" }}>
        {key === "host" ? (
          <HostField {...props} autoFocus={false} onAddress={applyAddress} />
        ) : (
          <Field {...props} />
        )}
        {note?.pointer === props.pointer && note.content}
      </Box>
    );
  };
  return (
    <>
      {essential.length > 0 && <div className="field-pairs">{essential.map(field)}</div>}
      {(advanced.length > 0 || more) && (
        <Fold label={text.advanced(changed.length)} reveal={hasAdvancedError} pointers={advancedPointers}>
          {advanced.map(field)}
          {more?.fields}
        </Fold>
      )}
      {unknown.length > 0 && (
        <Text size="xs" c="dimmed">
          {text.unknownKeys(unknown.join(", "))}
        </Text>
      )}
    </>
  );
}
