import { Textarea } from "@mantine/core";
import { useEffect, useRef, useState, type KeyboardEvent } from "react";
import { scalar } from "../format/exact";
import { optionText } from "../text/editor";
import { useInput, type FieldProps } from "./Field";
import type { suggest, Suggestion } from "./suggest";

const text = optionText.program;

/** Loads the autocompletion, whose list of functions most forms do not need. */
function useSuggest() {
  const [loaded, setLoaded] = useState<{ suggest: typeof suggest }>();
  useEffect(() => {
    void import("./suggest").then(setLoaded);
  }, []);
  return loaded?.suggest;
}

/** A VRL input with autocomplete: arrow keys select, Enter accepts and Escape closes. */
export function ProgramField(props: FieldProps) {
  const { props: input, suggestions, readOnly } = useInput(props);
  const field = useRef<HTMLTextAreaElement>(null);
  const [cursor, setCursor] = useState<number>();
  const [activeIndex, setActiveIndex] = useState(-1);
  const suggestAt = useSuggest();
  const value = scalar(props.value);
  const { from, items } =
    cursor === undefined || readOnly || !suggestAt
      ? { from: 0, items: [] }
      : suggestAt(value, cursor, suggestions);
  const list = `${input.id} offered`;
  const option = (index: number) => `${list} ${index}`;
  const close = () => {
    setCursor(undefined);
    setActiveIndex(-1);
  };
  const accept = ({ insertText }: Suggestion) => {
    const end = cursor ?? value.length;
    props.onChange(value.slice(0, from) + insertText + value.slice(end));
    close();
    requestAnimationFrame(() => {
      field.current?.focus();
      field.current?.setSelectionRange(from + insertText.length, from + insertText.length);
    });
  };
  const onKeyDown = (event: KeyboardEvent) => {
    const active = items[activeIndex];
    if (items.length === 0) return;
    if (event.key === "ArrowDown") setActiveIndex((activeIndex + 1) % items.length);
    else if (event.key === "ArrowUp" && active)
      setActiveIndex((activeIndex + items.length - 1) % items.length);
    else if (event.key === "Enter" && active) accept(active);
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
        aria-expanded={items.length > 0}
        aria-controls={list}
        aria-activedescendant={activeIndex >= 0 ? option(activeIndex) : undefined}
        value={value}
        onChange={(event) => {
          props.onChange(event.currentTarget.value || undefined);
          setCursor(event.currentTarget.selectionStart);
          setActiveIndex(-1);
        }}
        onKeyDown={onKeyDown}
        onBlur={close}
      />
      <ul
        id={list}
        role="listbox"
        aria-label={text.suggestions}
        className="offered"
        hidden={items.length === 0}
      >
        {items.map((item, index) => (
          <li
            key={item.label}
            id={option(index)}
            role="option"
            aria-selected={index === activeIndex}
            // Keep focus in the input.
            onMouseDown={(event) => {
              event.preventDefault();
              accept(item);
            }}
          >
            {item.label}
          </li>
        ))}
      </ul>
    </div>
  );
}
