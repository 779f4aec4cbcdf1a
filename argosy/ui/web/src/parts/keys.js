// Shortcuts that work anywhere on the page, except where the key already has a meaning.

import { useLayoutEffect, useRef } from "preact/hooks";

export function useKeys(handlers) {
  const latest = useRef();
  latest.current = handlers;
  useLayoutEffect(() => {
    const press = (event) => {
      const handler = latest.current[event.key];
      if (!handler || event.defaultPrevented || event.ctrlKey || event.metaKey || event.altKey) return;
      if (
        event.target.closest(event.key === " " ? "input, select, dialog, button, summary" : "input, select, dialog")
      )
        return;
      event.preventDefault();
      handler(event);
    };
    addEventListener("keydown", press);
    return () => removeEventListener("keydown", press);
  }, []);
}
