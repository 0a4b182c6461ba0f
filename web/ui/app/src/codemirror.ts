// The SQL editor. It is most of the UI's code, so only the pages that show SQL load it.
import { acceptCompletion, autocompletion, ifNotIn, type Completion, type CompletionSource } from "@codemirror/autocomplete";
import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { keywordCompletionSource, PostgreSQL, SQLDialect } from "@codemirror/lang-sql";
import { bracketMatching, HighlightStyle, syntaxHighlighting } from "@codemirror/language";
import { EditorState } from "@codemirror/state";
import { drawSelection, EditorView, highlightSpecialChars, keymap, lineNumbers } from "@codemirror/view";
import { tags } from "@lezer/highlight";
import type { Schemas } from "./api";

export interface Options {
  label: string;
  text: string;
  /** Without it, the text is read-only. */
  write?: (text: string) => void;
  run?: () => void;
  tables?: Schemas["SQLTable"][];
}

export interface Handle {
  replace: (text: string) => void;
  insert: (text: string) => void;
  select: (from: number, to: number) => void;
  destroy: () => void;
}

// PostgreSQL's own list has hundreds of words such as name and id, which would hide the columns among the completions.
const keywords =
  "all alter analyze and as asc begin between by cascade case cast commit conflict copy create cross database default delete desc describe distinct do " +
  "drop else end except exists explain filter for from full group having if ilike in index inner insert intersect into is join key lateral left like " +
  "limit match_recognize materialized not of offset on or order outer over partition primary qualify recursive replace replicate returning right " +
  "rollback schema secret select set show sink source subscribe system_time table then to truncate union update using values verify view watermark when where window with";
const builtin = "abs array_agg avg coalesce count date_trunc extract hop lag lead lower max min now nullif rank round row_number string_agg sum tumble unnest upper";
const dialect = SQLDialect.define({ ...PostgreSQL.spec, keywords, builtin });
const reserved = new Set(keywords.split(" "));

const colours = HighlightStyle.define([
  { tag: tags.keyword, color: "var(--violet)" },
  { tag: tags.string, color: "var(--good)" },
  { tag: [tags.number, tags.bool, tags.null], color: "var(--second)" },
  { tag: [tags.typeName, tags.standard(tags.name)], color: "var(--blue)" },
  { tag: tags.comment, color: "var(--faint)", fontStyle: "italic" },
]);

const theme = EditorView.theme({
  "&": { height: "100%", fontSize: "13px" },
  "&.cm-focused": { outline: "none" },
  ".cm-scroller": { fontFamily: "ui-monospace, monospace", lineHeight: "1.6", overflow: "auto" },
  ".cm-gutters": { background: "var(--back)", color: "var(--faint)", borderColor: "var(--line)" },
  ".cm-cursor": { borderColor: "var(--text)" },
  ".cm-selectionBackground, &.cm-focused > .cm-scroller > .cm-selectionLayer .cm-selectionBackground": { background: "var(--selected)" },
  ".cm-tooltip": { background: "var(--card)", border: "1px solid var(--line)", boxShadow: "0 4px 12px #0003" },
  ".cm-tooltip-autocomplete ul li[aria-selected]": { background: "var(--accent)", color: "var(--on-accent)" },
});

/** names completes the tables, and the columns of those that the script mentions. */
const names = (options: () => Options): CompletionSource => (context) => {
  const word = context.matchBefore(/[\p{L}\d_]*/u)!;
  const qualifier = /([\p{L}\d_]+|")\.$/u.exec(context.state.sliceDoc(Math.max(0, word.from - 256), word.from))?.[0];
  if (!word.text && !qualifier && !context.explicit) return null;
  const script = context.state.doc.toString().toLowerCase();
  const found: Completion[] = [];
  for (const t of options().tables ?? []) {
    if (t.name.startsWith(qualifier ?? "")) found.push({ label: t.name.slice(qualifier?.length), detail: "table", boost: 1 });
    if (!script.includes(t.name.toLowerCase())) continue;
    for (const { name, type } of t.columns) {
      const plain = /^[a-z_][a-z0-9_]*$/.test(name) && !reserved.has(name);
      found.push({ label: name, apply: plain ? name : `"${name.replaceAll('"', '""')}"`, detail: type, boost: 2 });
    }
  }
  return { from: word.from, options: found, validFor: /^[\p{L}\d_]*$/u };
};

/**
 * mount creates an editor in a shadow root. There CodeMirror uses constructed style sheets, whereas in a document it adds a
 * style element, which the content security policy forbids. Tab leaves the editor, unless it accepts a completion.
 */
export function mount(host: HTMLElement, options: () => Options): Handle {
  const root = host.attachShadow({ mode: "open" });
  const run = () => {
    options().run?.();
    return true;
  };
  const view = new EditorView({
    root,
    parent: root,
    doc: options().text,
    extensions: [
      keymap.of([{ key: "Mod-Enter", run }, { key: "Tab", run: acceptCompletion }, ...defaultKeymap, ...historyKeymap]),
      dialect,
      syntaxHighlighting(colours),
      theme,
      lineNumbers(),
      history(),
      drawSelection(),
      bracketMatching(),
      highlightSpecialChars({ addSpecialChars: /[\u202a-\u202e\u2066-\u2069]/ }),
      autocompletion({
        icons: false,
        override: [ifNotIn(["String", "QuotedIdentifier", "Number", "LineComment", "BlockComment"], names(options)), keywordCompletionSource(dialect, true)],
      }),
      EditorView.lineWrapping,
      EditorState.readOnly.of(!options().write),
      EditorView.contentAttributes.of({ "aria-label": options().label, tabindex: "0" }),
      EditorView.updateListener.of((update) => update.docChanged && options().write?.(update.state.doc.toString())),
      // When Chromium replaces highlighted text itself, it writes style attributes, which the policy also forbids.
      EditorView.domEventHandlers({
        beforeinput(e, { state }) {
          if (e.inputType !== "insertText" || !e.data || state.selection.main.empty || state.readOnly) return false;
          view.dispatch(state.replaceSelection(e.data), { userEvent: "input.type" });
          return true;
        },
      }),
    ],
  });
  return {
    replace(text) {
      if (text !== view.state.doc.toString()) view.dispatch({ changes: { from: 0, to: view.state.doc.length, insert: text } });
    },
    insert(text) {
      view.dispatch(view.state.replaceSelection(text));
      view.focus();
    },
    select(anchor, head) {
      if (head <= view.state.doc.length) view.dispatch({ selection: { anchor, head }, scrollIntoView: true });
      view.focus();
    },
    destroy: () => view.destroy(),
  };
}
