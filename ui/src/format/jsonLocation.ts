/** The location of a value in JSON text. */
export interface JsonLocation {
  readonly from: number;
  readonly to: number;
  /** One-based line number. */
  readonly line: number;
}

/** Splits a JSON pointer into segments. */
export function pointerSegments(pointer: string): string[] {
  return pointer
    .split("/")
    .slice(1)
    .map((step) => step.replaceAll("~1", "/").replaceAll("~0", "~"));
}

/** Appends a segment to a JSON pointer. */
export function childPointer(pointer: string, step: string | number): string {
  return `${pointer}/${String(step).replaceAll("~", "~0").replaceAll("/", "~1")}`;
}

/** Locates the value at a JSON pointer, or its nearest ancestor. Returns `undefined` for invalid JSON. */
export function locate(text: string, pointer: string): JsonLocation | undefined {
  const scan = new JsonScanner(text);
  try {
    const [from, to] = scan.find(pointerSegments(pointer));
    return { from, to, line: text.slice(0, from).split("\n").length };
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

class JsonScanner {
  private offset = 0;

  constructor(private readonly text: string) {}

  /**
   * Scans the value at the current offset. Returns the range of the target, or of the value itself if the
   * target is not inside it.
   */
  find(segments: readonly string[]): [number, number] {
    this.skipWhitespace();
    const from = this.offset;
    const [first, ...rest] = segments;
    let inside: [number, number] | undefined;
    const opening = this.text[this.offset];
    if (opening === "{" || opening === "[") {
      const closing = opening === "{" ? "}" : "]";
      this.offset += 1;
      for (let index = 0; !this.consumeClosing(closing); index += 1) {
        const name = opening === "{" ? this.readKey() : String(index);
        const match = this.find(name === first ? rest : []);
        if (name === first) inside = match;
        this.skipWhitespace();
        if (this.text[this.offset] === ",") this.offset += 1;
        else if (this.text[this.offset] !== closing) throw new SyntaxError();
      }
    } else this.skipScalar();
    return inside ?? [from, this.offset];
  }

  private skipWhitespace(): void {
    while (/\s/.test(this.text[this.offset] ?? "")) this.offset += 1;
  }

  private consumeClosing(closing: string): boolean {
    this.skipWhitespace();
    if (this.text[this.offset] !== closing) return false;
    this.offset += 1;
    return true;
  }

  private readKey(): string {
    this.skipWhitespace();
    const from = this.offset;
    this.skipScalar();
    const name = JSON.parse(this.text.slice(from, this.offset)) as unknown;
    this.skipWhitespace();
    if (this.text[this.offset] !== ":") throw new SyntaxError();
    this.offset += 1;
    return String(name);
  }

  private skipScalar(): void {
    const rest = /"(?:[^"\\]|\\[^])*"|[^\s,:{}[\]"]+/y;
    rest.lastIndex = this.offset;
    const match = rest.exec(this.text);
    if (!match) throw new SyntaxError();
    this.offset += match[0].length;
  }
}
