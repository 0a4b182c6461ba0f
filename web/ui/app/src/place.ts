import { useLayoutEffect, useState } from "preact/hooks";

// The URL holds the current view and its filters, so that a reload or a link shows the same view.

const root = "/ui/";

export interface Place {
  /** The path segments after /ui/. */
  path: string[];
  query: URLSearchParams;
}

function decoded(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment; // It is not UTF-8, so it names nothing.
  }
}

function here(): Place {
  const path = location.pathname.slice(root.length).split("/").filter(Boolean).map(decoded);
  return { path, query: new URLSearchParams(location.search) };
}

const moved = new EventTarget();

export function usePlace(): Place {
  const [place, set] = useState(here);
  useLayoutEffect(() => {
    const changed = () => set(here());
    moved.addEventListener("moved", changed);
    addEventListener("popstate", changed);
    return () => {
      moved.removeEventListener("moved", changed);
      removeEventListener("popstate", changed);
    };
  }, []);
  return place;
}

export const to = (...path: string[]) => root + path.map(encodeURIComponent).join("/");

export function go(address: string, replace = false) {
  if (replace) history.replaceState(null, "", address);
  else history.pushState(null, "", address);
  moved.dispatchEvent(new Event("moved"));
}

/** choose sets a query parameter, or removes it if the value is empty. */
export function choose(name: string, value: string) {
  const query = new URLSearchParams(location.search);
  if (value) query.set(name, value);
  else query.delete(name);
  go(location.pathname + (query.size ? `?${query}` : ""), true);
}

/** catchLinks makes links within the UI navigate without a reload. */
export function catchLinks() {
  document.addEventListener("click", (e) => {
    const link = (e.target as Element).closest?.("a");
    if (!link || e.defaultPrevented || e.button || e.metaKey || e.ctrlKey || e.shiftKey || e.altKey || link.target || link.hasAttribute("download")) return;
    const at = new URL(link.href);
    if (at.origin !== location.origin || !at.pathname.startsWith(root)) return;
    e.preventDefault();
    go(at.pathname + at.search);
    scrollTo(0, 0);
  });
}
