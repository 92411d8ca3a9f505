import { Textarea } from "@mantine/core";
import { useRef, useState, type KeyboardEvent } from "react";
import { scalar } from "../format/exact";
import { settingsText } from "../text/editor";
import { useInput, type FieldProps } from "./Field";
import { suggest, type Suggestion } from "./suggest";

const text = settingsText.program;

/** A VRL input with autocomplete: arrow keys select, Enter accepts and Escape closes. */
export function ProgramField(props: FieldProps) {
  const { props: input, known, readOnly } = useInput(props);
  const field = useRef<HTMLTextAreaElement>(null);
  const [cursor, setCursor] = useState<number>();
  const [chosen, setChosen] = useState(-1);
  const value = scalar(props.value);
  const { from, all } =
    cursor === undefined || readOnly ? { from: 0, all: [] } : suggest(value, cursor, known);
  const list = `${input.id} offered`;
  const option = (index: number) => `${list} ${index}`;
  const close = () => {
    setCursor(undefined);
    setChosen(-1);
  };
  const take = ({ put }: Suggestion) => {
    const end = cursor ?? value.length;
    props.onChange(value.slice(0, from) + put + value.slice(end));
    close();
    requestAnimationFrame(() => {
      field.current?.focus();
      field.current?.setSelectionRange(from + put.length, from + put.length);
    });
  };
  const onKeyDown = (event: KeyboardEvent) => {
    const picked = all[chosen];
    if (all.length === 0) return;
    if (event.key === "ArrowDown") setChosen((chosen + 1) % all.length);
    else if (event.key === "ArrowUp" && picked) setChosen((chosen + all.length - 1) % all.length);
    else if (event.key === "Enter" && picked) take(picked);
    else if (event.key === "Escape") {
      event.stopPropagation();
      close();
      return;
    } else return;
    event.preventDefault();
  };
  return (
    <div>
      <Textarea
        {...input}
        ref={field}
        autosize
        minRows={2}
        maxRows={24}
        spellCheck={false}
        autoComplete="off"
        styles={{ input: { fontFamily: "var(--mantine-font-family-monospace)" } }}
        role="combobox"
        aria-autocomplete="list"
        aria-expanded={all.length > 0}
        aria-controls={list}
        aria-activedescendant={chosen >= 0 ? option(chosen) : undefined}
        value={value}
        onChange={(event) => {
          props.onChange(event.currentTarget.value || undefined);
          setCursor(event.currentTarget.selectionStart);
          setChosen(-1);
        }}
        onKeyDown={onKeyDown}
        onBlur={close}
      />
      <ul id={list} role="listbox" aria-label={text.offered} className="offered" hidden={all.length === 0}>
        {all.map((each, index) => (
          <li
            key={each.shown}
            id={option(index)}
            role="option"
            aria-selected={index === chosen}
            // Keep focus in the input.
            onMouseDown={(event) => {
              event.preventDefault();
              take(each);
            }}
          >
            {each.shown}
          </li>
        ))}
      </ul>
    </div>
  );
}
