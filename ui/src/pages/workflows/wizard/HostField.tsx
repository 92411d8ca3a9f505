import { TextInput } from "@mantine/core";
import { useInput, type FieldProps } from "../../../forms/Field";
import { scalar, type JsonObject } from "../../../format/exact";
import { workflowText } from "../../../text/workflows";
import { addressOf } from "./address";

interface Props extends FieldProps {
  /** Whether the input is focused when the form opens. */
  readonly isFirst: boolean;
  /** Receives the settings parsed from a URL, for the sibling fields. */
  readonly onAddress: (addressFields: JsonObject) => void;
}

/** A database host input. A full URL is split into the other fields on blur. */
export function HostField({ isFirst, onAddress, ...props }: Props) {
  const { props: input } = useInput(props);
  const value = scalar(props.value);
  const spread = () => {
    const addressFields = addressOf(value);
    if (addressFields) onAddress(addressFields);
  };
  return (
    <TextInput
      {...input}
      placeholder={workflowText.template.host}
      data-autofocus={isFirst || undefined}
      autoComplete="off"
      value={value}
      onChange={(event) => props.onChange(event.currentTarget.value || undefined)}
      onBlur={spread}
      onKeyDown={(event) => {
        if (event.key === "Enter") spread();
      }}
    />
  );
}
