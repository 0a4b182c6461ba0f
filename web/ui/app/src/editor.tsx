import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Handle, Options } from "./codemirror";

/** Editor shows or edits SQL. It loads its code on first use. */
export function Editor(props: Options & { handle?: { current: Handle | undefined } }) {
  const host = useRef<HTMLDivElement>(null);
  const own = useRef<Handle>(undefined);
  const handle = props.handle ?? own;
  const latest = useRef(props);
  latest.current = props;
  const [failed, fail] = useState(false);
  useEffect(() => {
    import("./codemirror").then(
      ({ mount }) => {
        if (host.current) handle.current = mount(host.current, () => latest.current);
      },
      () => fail(true),
    );
    return () => handle.current?.destroy();
  }, []);
  useLayoutEffect(() => handle.current?.replace(props.text), [props.text]);
  if (failed) return <p class="notice" role="alert">The editor could not be loaded, perhaps because the server was upgraded. Reload the page.</p>;
  return <div ref={host} class={props.write ? "editor writable" : "editor"} />;
}
