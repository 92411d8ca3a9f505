import { TextInput } from "@mantine/core";
import { useState } from "react";
import { useInput, type FieldProps } from "./Field";
import { scalar, type JsonObject } from "../format/exact";
import { connectionText as text } from "../text/connections";
import { parseAddress } from "./address";

interface Props extends FieldProps {
  /** Whether the input is focused when the form opens. */
  readonly autoFocus: boolean;
  /** Receives the settings parsed from a URL, for the sibling fields. */
  readonly onAddress: (addressFields: JsonObject, url: string) => void;
}

/** Matches input that is more than a host, and so may contain a password. */
const CONNECTION_STRING = /:\/\/|[@=]/;

/** A database host input. A full URL is split into the other fields when it is pasted, or on blur. */
export function HostField({ autoFocus, onAddress, ...props }: Props) {
  const { props: input } = useInput(props);
  // I10: a URL stays in the input until it is split, because `host` is stored in plain text.
  const [url, setUrl] = useState<string>();
  const [isInvalid, setInvalid] = useState(false);

  const split = (candidate: string | undefined) => {
    if (candidate === undefined) return;
    const addressFields = parseAddress(candidate);
    setInvalid(!addressFields);
    if (!addressFields) return;
    setUrl(undefined);
    onAddress(addressFields, candidate.trim());
  };
  return (
    <TextInput
      {...input}
      placeholder={text.host.placeholder}
      error={url === undefined ? input.error : isInvalid && text.host.invalid}
      data-autofocus={autoFocus || undefined}
      autoComplete="off"
      value={url ?? scalar(props.value)}
      onChange={({ currentTarget: { value }, nativeEvent }) => {
        const isUrl = CONNECTION_STRING.test(value);
        setUrl(isUrl ? value : undefined);
        props.onChange(isUrl || value === "" ? undefined : value);
        if (isUrl && (nativeEvent as InputEvent).inputType === "insertFromPaste") split(value);
      }}
      onBlur={() => split(url)}
      onKeyDown={(event) => {
        if (event.key === "Enter") split(url);
      }}
    />
  );
}
