// JSON is formatted token by token, because JSON.parse would round large numbers and drop repeated keys.

const tokens = /"[^"\\]*(?:\\.[^"\\]*)*"?|[{[]\s*[}\]]|[{}[\],:]|\s+|[^\s"{}[\],:]+/g;

/** Longer texts are shown as they are. */
const longest = 100_000;

export function isJSON(text: string): boolean {
  try {
    return text.length <= longest && typeof JSON.parse(text) === "object";
  } catch {
    return false;
  }
}

/** indented puts each member of a JSON value on a line, and returns any other text unchanged. */
export function indented(text: string): string {
  if (!isJSON(text)) return text;
  let depth = 0;
  const line = () => "\n" + "  ".repeat(Math.min(depth, 20));
  return text.replace(tokens, (token) => {
    if (token === "{" || token === "[") {
      depth++;
      return token + line();
    }
    if (token === "}" || token === "]") {
      depth--;
      return line() + token;
    }
    return token === "," ? token + line() : token === ":" ? ": " : token.trim();
  });
}

/** Coloured highlights JSON, or a part of it. */
export function Coloured({ text }: { text: string }) {
  const all: string[] = text.length <= longest ? (text.match(tokens) ?? []) : [text];
  const classOf = (token: string, i: number) => (token[0] === '"' ? (all[i + 1] === ":" ? "key" : "string") : /^(-?\d|true$|false$|null$)/.test(token) && "literal");
  return <>{all.map((token, i) => (classOf(token, i) ? <span key={i} class={`json-${classOf(token, i)}`}>{token}</span> : token))}</>;
}
