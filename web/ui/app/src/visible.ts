import { options } from "preact";

// Records, names and error messages come from users. A bidirectional control character in one of them, such as U+202E,
// would reorder the text around it. Every string that the UI renders therefore has these characters replaced by escape
// sequences. A hook does this for all components, so that a new component cannot forget it.

const controls = /[\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/g;

export const escaped = (text: string) => text.replace(controls, (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`);

const visible = (v: unknown): unknown => (typeof v === "string" ? escaped(v) : Array.isArray(v) ? v.map(visible) : v);

const next = options.vnode;
options.vnode = (vnode) => {
  const props: unknown = vnode.props;
  if (typeof props === "object" && props !== null) {
    const all = props as Record<string, unknown>;
    if ("children" in all) all.children = visible(all.children);
    if (typeof all.title === "string") all.title = escaped(all.title);
  }
  next?.(vnode);
};
