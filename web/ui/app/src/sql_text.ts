import { useState } from "preact/hooks";
import { go, to } from "./place";

function keep(name: string, text: string) {
  try {
    sessionStorage.setItem(name, text);
  } catch {
    sessionStorage.removeItem(name); // The text exceeds the browser's quota, so it lasts only until a reload.
  }
}

/** useKept stores a string across reloads. It avoids the URL, which ends up in browser histories and logs. */
export function useKept(name: string, first: string): [string, (text: string) => void] {
  const [text, set] = useState(() => sessionStorage.getItem(name) ?? first);
  return [text, (now) => (keep(name, now), set(now))];
}

/** openQuery puts a query into the editor, without running it. */
export function openQuery(database: string, text: string) {
  keep("sql", text);
  keep("sql-database", database);
  go(to("sql"));
}

export const quoted = (name: string) => `"${name.replaceAll('"', '""')}"`;

/** written quotes a name that has capital letters or special characters. */
export const written = (name: string) => (/^[a-z_][a-z0-9_]*$/.test(name) ? name : quoted(name));

/** looksLikeQuery guesses whether a script is a single query. The server decides, and runs it without the right to write. */
export function looksLikeQuery(script: string): boolean {
  const code = script.replace(/'[^']*'|"[^"]*"|--.*|\/\*[^]*?\*\//g, " ");
  return /^[\s(]*(select|with|table|values|from)\b[^;]*;?\s*$/i.test(code);
}

/** offset converts a line and column to a string index. Columns count code points; JavaScript counts UTF-16 units. */
export function offset(text: string, line: number, column: number): number {
  const lines = text.split("\n");
  const before = lines.slice(0, line - 1).reduce((n, l) => n + l.length + 1, 0);
  return before + [...(lines[line - 1] ?? "")].slice(0, column - 1).join("").length;
}

export interface Past {
  text: string;
  database: string;
  /** In microseconds. */
  time: number;
}

const historyLength = 50;
const longestRemembered = 20_000;

/** useHistory has the latest scripts of this browser tab, except those that seem to contain a credential. */
export function useHistory(): { past: Past[]; remember: (database: string, text: string) => void; clear: () => void } {
  const [stored, store] = useKept("sql-history", "[]");
  const past: Past[] = JSON.parse(stored);
  const remember = (database: string, text: string) => {
    if (!text.trim() || text.length > longestRemembered || /secret|password|credentials|:\/\/[^/\s]*@/i.test(text)) return;
    const others = past.filter((p) => p.text !== text || p.database !== database);
    store(JSON.stringify([{ text, database, time: Date.now() * 1000 }, ...others].slice(0, historyLength)));
  };
  return { past, remember, clear: () => store("[]") };
}
