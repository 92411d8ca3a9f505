import { NativeSelect, SimpleGrid } from "@mantine/core";
import { fileText as text } from "../../../../text/files";
import { FORGET_COLUMNS, type PreviewProps } from "./source";

/** Values with their labels. */
type Choices = readonly (readonly [string, string])[];

const named = (names: readonly string[]): Choices => names.map((name) => [name, name]);

const ENCODINGS = named([
  ...["UTF-8", "UTF-16LE", "UTF-16BE"],
  ...Array.from({ length: 9 }, (_, index) => `windows-${1250 + index}`),
  ...["ISO-8859-2", "ISO-8859-15", "macintosh", "KOI8-R", "Shift_JIS", "EUC-JP", "EUC-KR", "gb18030", "Big5"],
]);

const NO_HEADER = "none";
const HEADER_LINES: Choices = [
  [NO_HEADER, text.noHeader],
  ...Array.from({ length: 30 }, (_, index) => [String(index + 1), text.headerLine(index + 1)] as const),
];

/** How the file is read. Each setting shows what was detected until the user overrides it. */
export function DialectFields({ preview, settings, onChange }: PreviewProps) {
  const { dialect, sheets } = preview;
  const layout = (key: "delimiter" | "quote" | "encoding", choices: Choices) => (
    <Setting
      name={key}
      choices={choices}
      detected={dialect?.[key]}
      value={settings[key]}
      onChange={(value) => onChange({ ...FORGET_COLUMNS, [key]: value })}
    />
  );
  const header = (line: string | undefined) => ({
    ...FORGET_COLUMNS,
    has_header: line === undefined ? undefined : line !== NO_HEADER,
    header_line: Number(line) || undefined,
  });

  return (
    <SimpleGrid cols={{ base: 2, sm: sheets.length > 0 ? 4 : 3 }} spacing="xs" verticalSpacing="xs">
      {sheets.length > 0 ? (
        <Setting
          name="sheet"
          choices={named(sheets)}
          detected={preview.sheet}
          value={settings.sheet}
          onChange={(sheet) => onChange({ ...header(undefined), sheet })}
        />
      ) : (
        <>
          {layout("delimiter", Object.entries(text.delimiters))}
          {layout("quote", Object.entries(text.quotes))}
          {layout("encoding", ENCODINGS)}
        </>
      )}
      <Setting
        name="header"
        choices={HEADER_LINES}
        detected={dialect && String(dialect.skipped_lines + 1)}
        value={settings.has_header === false ? NO_HEADER : settings.header_line?.toString()}
        onChange={(line) => onChange(header(line))}
      />
      <Setting
        name="decimal_comma"
        choices={Object.entries(text.decimalMarks)}
        detected={dialect?.decimal_comma?.toString()}
        value={settings.decimal_comma?.toString()}
        onChange={(value) => onChange({ decimal_comma: value === undefined ? undefined : value === "true" })}
      />
      <Setting
        name="date_order"
        choices={Object.entries(text.dateOrders)}
        detected={dialect?.date_order}
        value={settings.date_order}
        onChange={(order) => onChange({ date_order: order })}
      />
    </SimpleGrid>
  );
}

function Setting({
  name,
  choices,
  detected,
  value,
  onChange,
}: {
  name: keyof typeof text.settings;
  choices: Choices;
  detected: string | null | undefined;
  value: string | undefined;
  onChange: (value: string | undefined) => void;
}) {
  // With an override, the preview reports that instead of what it would detect.
  const shown =
    value === undefined && detected != null ? (new Map(choices).get(detected) ?? detected) : undefined;
  return (
    <NativeSelect
      size="xs"
      label={text.settings[name]}
      value={value ?? ""}
      data={[
        { value: "", label: text.detected(shown) },
        ...choices.map(([value, label]) => ({ value, label })),
      ]}
      onChange={(event) => onChange(event.currentTarget.value || undefined)}
    />
  );
}
