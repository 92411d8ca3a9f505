import { NativeSelect } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { savedConnectionsQuery } from "../api/savedConnections";
import { useCan } from "../app/session";
import { savedConnectionText as text } from "../text/savedConnections";
import { useInput } from "./Field";
import { connectionTypesFor } from "./savedConnection";

interface Props {
  /** The connector's type. */
  readonly type: string;
  readonly pointer: string;
  readonly value: string | undefined;
  readonly onChange: (id: string | undefined) => void;
}

/** Selects the saved connection of a source or sink. Renders nothing if none fits. */
export function SavedConnectionSelect({ type, pointer, value, onChange }: Props) {
  const { props: input } = useInput({ schema: {}, label: text.select, pointer });
  const isAdministrator = useCan()("createConnection");
  const types = connectionTypesFor(type);
  const { data = [] } = useQuery({ ...savedConnectionsQuery, enabled: types.length > 0 });

  const options = data
    .filter((connection) => types.includes(connection.type))
    .map(({ id, name = id, allow_editors }) => {
      const disabled = !isAdministrator && !allow_editors;
      return { value: id, label: disabled ? text.restricted(name) : name, disabled };
    });
  if (value !== undefined && !options.some((option) => option.value === value)) {
    options.push({ value, label: value, disabled: false });
  }
  if (options.length === 0) return null;

  return (
    <NativeSelect
      {...input}
      data={[{ value: "", label: text.none }, ...options]}
      value={value ?? ""}
      onChange={(event) => onChange(event.currentTarget.value || undefined)}
    />
  );
}
