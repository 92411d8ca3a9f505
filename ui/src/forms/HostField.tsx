import { TextInput } from "@mantine/core";
import { useInput, type FieldProps } from "./Field";
import { scalar, type JsonObject } from "../format/exact";
import { workflowText } from "../text/workflows";
import { parseAddress } from "./address";

interface Props extends FieldProps {
  /** Whether the input is focused when the form opens. */
  readonly autoFocus: boolean;
  /** Receives the settings parsed from a URL, for the sibling fields. */
  readonly onAddress: (addressFields: JsonObject) => void;
}

/** A database host input. A full URL is split into the other fields on blur. */
export function HostField({ autoFocus, onAddress, ...props }: Props) {
  const { props: input } = useInput(props);
  const value = scalar(props.value);
  const splitUrl = () => {
    const addressFields = parseAddress(value);
    if (addressFields) onAddress(addressFields);
  };
  return (
    <TextInput
      {...input}
      placeholder={workflowText.template.host}
      data-autofocus={autoFocus || undefined}
      autoComplete="off"
      value={value}
      onChange={(event) => props.onChange(event.currentTarget.value || undefined)}
      onBlur={splitUrl}
      onKeyDown={(event) => {
        if (event.key === "Enter") splitUrl();
      }}
    />
  );
}
