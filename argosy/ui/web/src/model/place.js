// Where the reader is: the moment, the view, the chosen object. It lives in the address, so links and Back work.

import { createContext } from "preact";
import { useCallback, useContext, useEffect, useRef, useState } from "preact/hooks";

/** Browsers limit how often the address may change. */
const SETTLE_MS = 150;
const BLANK = { t: null, view: "overview", object: "", tab: "history", namespace: "", search: "" };

/** `{story, server, moment, t, place, go, passes}`, given by the App. */
export const Page = createContext();
export const usePage = () => useContext(Page);

/** At the failure, with the likely cause open; otherwise at the end, where `t` is null. */
function opening(story) {
  if (!story.failure) return BLANK;
  const cause = story.findings[0];
  const object = story.objects[cause?.object]?.key ?? "";
  // A narrow page shows one pane at a time, and begins with the cause.
  const isNarrow = matchMedia("(width < 900px)").matches;
  return {
    ...BLANK,
    t: story.failure.t,
    ...(isNarrow ? { view: "cause" } : { object, tab: cause?.tab ?? BLANK.tab }),
  };
}

function read(story) {
  const given = new URLSearchParams(location.hash.slice(1));
  if (!given.size) return opening(story);
  const place = Object.fromEntries(Object.entries(BLANK).map(([name, blank]) => [name, given.get(name) ?? blank]));
  const t = parseFloat(place.t);
  return { ...place, t: Number.isFinite(t) ? t : null };
}

export function linkTo(place) {
  const set = Object.entries(place).filter(([name, value]) => name === "view" || value !== BLANK[name]);
  return `#${new URLSearchParams(set).toString().replaceAll("%2F", "/")}`;
}

/** The place, and `go(changes)`. Another object or view is a step for Back; moving in time is not. */
export function usePlace(story) {
  const [place, setPlace] = useState(() => read(story));
  const latest = useRef(place);
  const timer = useRef();

  useEffect(() => {
    const follow = () => {
      clearTimeout(timer.current);
      setPlace((latest.current = read(story)));
    };
    addEventListener("popstate", follow);
    return () => removeEventListener("popstate", follow);
  }, [story]);

  const go = useCallback((changes) => {
    const [before, after] = [latest.current, { ...latest.current, ...changes }];
    setPlace((latest.current = after));
    clearTimeout(timer.current);
    if (after.object !== before.object || after.view !== before.view) {
      history.replaceState(null, "", linkTo(before));
      history.pushState(null, "", linkTo(after));
    } else {
      timer.current = setTimeout(() => history.replaceState(null, "", linkTo(after)), SETTLE_MS);
    }
  }, []);

  return [place, go];
}
