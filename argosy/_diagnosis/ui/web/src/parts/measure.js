// Hooks that track the size of the window and of an element.

import { useLayoutEffect, useRef, useState } from "preact/hooks";

export function useMedia(query) {
  const [matches, setMatches] = useState(() => matchMedia(query).matches);
  useLayoutEffect(() => {
    const media = matchMedia(query);
    media.onchange = () => setMatches(media.matches);
    return () => (media.onchange = null);
  }, [query]);
  return matches;
}

/** Returns a ref for an element, and the element's width in pixels. */
export function useWidth() {
  const element = useRef();
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const measure = () => element.current && setWidth(element.current.clientWidth);
    // Measure in the next frame, because rendering for the new width may resize the element again.
    const observer = new ResizeObserver(() => requestAnimationFrame(measure));
    observer.observe(element.current);
    measure();
    return () => observer.disconnect();
  }, []);
  return [element, width];
}

/** Scrolls a row into view within its own list. `scrollIntoView` would also scroll the surrounding panes. */
export function reveal(row) {
  const list = row?.closest(".scroll");
  if (!list) return;
  const bottom = row.offsetTop + row.offsetHeight;
  const isHidden = row.offsetTop < list.scrollTop || bottom > list.scrollTop + list.clientHeight;
  if (isHidden) list.scrollTop = bottom - list.clientHeight * 0.8;
}
