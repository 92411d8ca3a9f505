/** Maximum characters shown at once, to keep the page responsive. */
export const SHOWN_MAX = 64 * 1024;

const SPACE = /\s/;

/** Returns the offset after the string that starts at `offset`. */
function afterString(json: string, offset: number): number {
  let end = offset + 1;
  while (end < json.length && json[end] !== '"') end += json[end] === "\\" ? 2 : 1;
  return Math.min(end + 1, json.length);
}

/** Indents JSON by adding whitespace between tokens, and changes nothing else. */
export function indented(json: string): string {
  const out: string[] = [];
  let depth = 0;
  let offset = 0;
  const line = () => `\n${"  ".repeat(depth)}`;
  while (offset < json.length) {
    const char = json.charAt(offset);
    if (char === '"') {
      const end = afterString(json, offset);
      out.push(json.slice(offset, end));
      offset = end;
      continue;
    }
    offset += 1;
    if (SPACE.test(char)) continue;
    if (char === "{" || char === "[") {
      const closing = char === "{" ? "}" : "]";
      if (json[offset] === closing) {
        out.push(char, closing);
        offset += 1;
      } else {
        depth += 1;
        out.push(char, line());
      }
    } else if (char === "}" || char === "]") {
      depth = Math.max(0, depth - 1);
      out.push(line(), char);
    } else if (char === ",") out.push(char, line());
    else if (char === ":") out.push(": ");
    else out.push(char);
  }
  return out.join("");
}

/** Removes whitespace between JSON tokens, and changes nothing else. */
export function compacted(json: string): string {
  return json.replace(/("[^"\\]*(?:\\[^][^"\\]*)*"?)|\s+/g, (_, text: string | undefined) => text ?? "");
}

/** Whether a text is valid JSON. */
export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** Whether a payload is a minified JSON object or array. */
function isMinified(payload: string): boolean {
  return /^[{[]/.test(payload) && isJson(payload) && compacted(payload) === payload;
}

/** Prepares a payload for editing: minified JSON is indented, anything else is unchanged. */
export function forEditing(payload: string): string {
  return isMinified(payload) ? indented(payload) : payload;
}

/**
 * The payload to send after an edit. It is minified again if the original was, so that only the edited bytes
 * differ. Numbers and strings are never reserialized.
 */
export function forReplay(payload: string, edited: string): string {
  return isMinified(payload) && isJson(edited) ? compacted(edited) : edited;
}

/** The visible chunk of a text, with the text before and after it. */
export interface TextChunk {
  readonly before: string;
  readonly shown: string;
  readonly after: string;
}

const isLowSurrogate = (text: string, offset: number) => {
  const code = text.charCodeAt(offset);
  return code >= 0xdc00 && code < 0xe000;
};

/** Cuts a chunk that starts at `from`. It never splits a character, and ends at a line break if possible. */
export function chunkAt(text: string, from: number): TextChunk {
  const start = isLowSurrogate(text, from) ? from - 1 : from;
  let end = Math.min(text.length, start + SHOWN_MAX);
  if (end < text.length) {
    const line = text.lastIndexOf("\n", end - 1) + 1;
    if (line > start) end = line;
    else if (isLowSurrogate(text, end)) end -= 1;
  }
  return { before: text.slice(0, start), shown: text.slice(start, end), after: text.slice(end) };
}

/** Characters of context around a change. */
const CONTEXT_CHARS = 400;

/** The range in which two texts differ, shortened for display. */
export function differingRange(before: string, after: string): [string, string] {
  if (before.length + after.length <= 2 * SHOWN_MAX) return [before, after];
  const short = Math.min(before.length, after.length);
  let head = 0;
  while (head < short && before[head] === after[head]) head += 1;
  let tail = 0;
  while (tail < short - head && before.at(-1 - tail) === after.at(-1 - tail)) tail += 1;
  const from = Math.max(0, head - CONTEXT_CHARS);
  const cut = (text: string) => text.slice(from, text.length - Math.max(0, tail - CONTEXT_CHARS));
  return [chunkAt(cut(before), 0).shown, chunkAt(cut(after), 0).shown];
}
