// A modal dialog. The browser traps the focus in it, closes it on Escape, and restores the focus afterwards.

import { useLayoutEffect, useRef } from "preact/hooks";
import { IconButton } from "./icon.jsx";

export function Dialog({ title, onClose, children }) {
  const dialog = useRef();
  useLayoutEffect(() => dialog.current.showModal(), []);
  return (
    <dialog ref={dialog} aria-label={title} onClose={onClose}>
      <div class="title">
        <h2>{title}</h2>
        <IconButton icon="close" label="Close" onClick={() => dialog.current.close()} />
      </div>
      {children}
    </dialog>
  );
}
