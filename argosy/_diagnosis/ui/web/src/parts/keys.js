// Global keyboard shortcuts. They are ignored where the key already has a meaning, such as in an input.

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
