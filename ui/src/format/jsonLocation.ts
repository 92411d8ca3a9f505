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
  private at = 0;

  constructor(private readonly text: string) {}

  /**
   * Scans the value at the current offset. Returns the range of the target, or of the value itself if the
   * target is not inside it.
   */
  find(segments: readonly string[]): [number, number] {
    this.space();
    const from = this.at;
    const [first, ...rest] = segments;
    let inside: [number, number] | undefined;
    const opened = this.text[this.at];
    if (opened === "{" || opened === "[") {
      const closing = opened === "{" ? "}" : "]";
      this.at += 1;
      for (let index = 0; !this.closes(closing); index += 1) {
        const name = opened === "{" ? this.name() : String(index);
        const found = this.find(name === first ? rest : []);
        if (name === first) inside = found;
        this.space();
        if (this.text[this.at] === ",") this.at += 1;
        else if (this.text[this.at] !== closing) throw new SyntaxError();
      }
    } else this.plain();
    return inside ?? [from, this.at];
  }

  private space(): void {
    while (/\s/.test(this.text[this.at] ?? "")) this.at += 1;
  }

  private closes(closing: string): boolean {
    this.space();
    if (this.text[this.at] !== closing) return false;
    this.at += 1;
    return true;
  }

  private name(): string {
    this.space();
    const from = this.at;
    this.plain();
    const name = JSON.parse(this.text.slice(from, this.at)) as unknown;
    this.space();
    if (this.text[this.at] !== ":") throw new SyntaxError();
    this.at += 1;
    return String(name);
  }

  private plain(): void {
    const rest = /"(?:[^"\\]|\\[^])*"|[^\s,:{}[\]"]+/y;
    rest.lastIndex = this.at;
    const found = rest.exec(this.text);
    if (!found) throw new SyntaxError();
    this.at += found[0].length;
  }
}
