import { Decoration, MatchDecorator, ViewPlugin, type EditorView } from "@codemirror/view";

/** A string with the colon that makes it a name, or else a number or keyword. */
const TOKEN = /"(?:[^"\\]|\\.)*"(?=(\s*:)?)|-?\b\d[\d.eE+-]*|\b(?:true|false|null)\b/g;

const NAME = Decoration.mark({ class: "tok-name" });
const STRING = Decoration.mark({ class: "tok-string" });
const LITERAL = Decoration.mark({ class: "tok-literal" });

const decorator = new MatchDecorator({
  regexp: TOKEN,
  decoration([token, colon]) {
    if (!token.startsWith('"')) return LITERAL;
    return colon === undefined ? STRING : NAME;
  },
});

/** Colors JSON tokens. A parser would make the editor too large for a page's first load. */
export const jsonHighlighting = ViewPlugin.define(
  (view: EditorView) => ({
    marks: decorator.createDeco(view),
    update(update) {
      this.marks = decorator.updateDeco(update, this.marks);
    },
  }),
  { decorations: (plugin) => plugin.marks },
);
