// A modal dialog. The browser keeps the focus in it, closes it on Escape, and gives the focus back.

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
