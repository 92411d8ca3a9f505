import { TextInput } from "@mantine/core";
import { useState } from "react";
import { useZone } from "../../../app/clock";
import { parseTime } from "../../../format/parseTime";
import { absolute } from "../../../format/time";
import { timeText as text } from "../../../text/units";
import type { WorkflowSearch } from "../search";

/** Half-width of the time range around a selected instant. */
const AROUND_MS = 30_000;

/** An ingest time range, in Unix milliseconds. */
export interface TimeRange {
  readonly since: number | undefined;
  readonly until: number | undefined;
}

/** The time range from the URL: explicit bounds, or the minute around a selected instant. */
export const timeRangeOf = ({ at, since, until }: WorkflowSearch): TimeRange =>
  at === undefined ? { since, until } : { since: at - AROUND_MS, until: at + AROUND_MS };

/** Inputs for the start and end of the range. */
export function TimeRangeFields({
  times,
  onChange,
}: {
  times: TimeRange;
  onChange: (times: TimeRange) => void;
}) {
  const zone = useZone((state) => state.zone);
  return (["since", "until"] as const).map((end) => (
    <TimeField
      key={`${end} ${zone}`}
      label={end === "since" ? text.from : text.until}
      ms={times[end]}
      onChange={(ms) => onChange({ ...times, [end]: ms })}
    />
  ));
}

/** Applies on blur or Enter, so that partial dates are not queried. */
function TimeField({
  label,
  ms,
  onChange,
}: {
  label: string;
  ms: number | undefined;
  onChange: (ms: number | undefined) => void;
}) {
  const zone = useZone((state) => state.zone);
  const [inputText, setInputText] = useState<string>();
  const [hasError, setHasError] = useState(false);
  const commit = () => {
    if (inputText === undefined) return;
    const parsed = parseTime(inputText, zone);
    const isTime = parsed !== undefined || inputText.trim() === "";
    setHasError(!isTime);
    if (!isTime) return;
    setInputText(undefined);
    onChange(parsed);
  };
  return (
    <TextInput
      label={label}
      title={text.hint}
      placeholder={text.placeholder}
      w={{ base: "100%", xs: 240 }}
      autoComplete="off"
      value={inputText ?? (ms === undefined ? "" : absolute(ms, zone))}
      error={hasError && text.invalid}
      onChange={(event) => setInputText(event.currentTarget.value)}
      onBlur={commit}
      onKeyDown={(event) => {
        if (event.key === "Enter") commit();
      }}
    />
  );
}
