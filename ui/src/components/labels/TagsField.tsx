import { TagsInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { tagsQuery } from "../../api/labels";
import type { ResourceKind } from "../../api/lists";
import { TAG_LENGTH, TAGS_MAX } from "../../format/tags";
import { labelText as text } from "../../text/labels";

interface Props {
  kind: ResourceKind;
  label: string;
  value: readonly string[];
  onChange: (tags: string[]) => void;
  /** Focused when its dialog opens. */
  autoFocus?: boolean;
}

/** A tag input that suggests existing tags. */
export function TagsField({ kind, label, value, onChange, autoFocus = false }: Props) {
  const { data: tags } = useQuery(tagsQuery);
  const [isOpen, setOpen] = useState(false);
  return (
    <TagsInput
      label={label}
      description={text.hint(TAGS_MAX, TAG_LENGTH)}
      data={Object.keys(tags?.[kind] ?? {}).sort()}
      value={[...value]}
      onChange={(next) => {
        // The dropdown would cover the Save button.
        setOpen(false);
        onChange(next);
      }}
      dropdownOpened={isOpen}
      onDropdownOpen={() => setOpen(true)}
      onDropdownClose={() => setOpen(false)}
      openOnFocus={false}
      onClick={() => setOpen(true)}
      data-autofocus={autoFocus || undefined}
      maxTags={TAGS_MAX}
      maxLength={TAG_LENGTH}
      // Tags are case-sensitive.
      isDuplicate={(tag, all) => all.includes(tag)}
    />
  );
}
