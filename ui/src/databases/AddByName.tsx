import { Button, Group, TextInput } from "@mantine/core";
import { useState } from "react";
import { ServerMessage } from "../components/ServerMessage";
import { databaseText } from "../text/databases";

const text = databaseText.selected;

/** Adds an entry by name, for a table that does not exist yet or a whole schema. */
export function AddByName({ onAdd }: { onAdd: (name: string) => void }) {
  const [inputText, setInputText] = useState("");
  const add = () => {
    if (inputText.trim() === "") return;
    onAdd(inputText.trim());
    setInputText("");
  };
  return (
    <Group gap="xs" align="flex-end" wrap="nowrap">
      <TextInput
        size="xs"
        label={text.add}
        description={<ServerMessage>{text.addHint}</ServerMessage>}
        autoComplete="off"
        spellCheck={false}
        style={{ flex: 1, minWidth: 0 }}
        value={inputText}
        onChange={(event) => setInputText(event.currentTarget.value)}
        onKeyDown={(event) => {
          if (event.key !== "Enter") return;
          // Do not submit the enclosing form.
          event.preventDefault();
          add();
        }}
        // Add on blur, or typed text would be lost when the user clicks Save.
        onBlur={add}
      />
      <Button size="xs" variant="default" onClick={add}>
        {text.addSubmit}
      </Button>
    </Group>
  );
}
