// The navigation state: time, view and selected object. It is stored in the URL, so links and Back work.

import { createContext } from "preact";
import { useCallback, useContext, useEffect, useRef, useState } from "preact/hooks";
import { likelyCause } from "./story.js";

/** URL updates are debounced, because browsers limit how often the URL may change. */
const SETTLE_MS = 150;
const BLANK = { t: null, view: "overview", object: "", tab: "history", namespace: "", search: "" };

/** The context that App provides: `{story, server, moment, t, place, go, passes, shows, chosen, unknown}`. */
export const Page = createContext();
export const usePage = () => useContext(Page);

/** Returns the initial state: at the failure with its likely cause open, or else at the end (`t` is null). */
function opening(story) {
  if (!story.failure) return BLANK;
  const cause = likelyCause(story);
  const object = story.objects[cause?.object]?.key ?? "";
  // A narrow page shows one pane at a time, and starts with the cause.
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
  const t = given.has("at")
    ? Number((parseFloat(given.get("at")) - story.about.began).toFixed(6))
    : parseFloat(place.t);
  return { ...place, t: Number.isFinite(t) ? t : null };
}

/** Returns a link's fragment. A live timeline starts anew with each dashboard, so its links have a Unix time. */
export function linkTo(story, place) {
  const set = Object.entries(place)
    .filter(([name, value]) => name === "view" || value !== BLANK[name])
    .map(([name, value]) =>
      name === "t" && story.about.live ? ["at", (story.about.began + value).toFixed(6)] : [name, value],
    );
  return `#${new URLSearchParams(set).toString().replaceAll("%2F", "/")}`;
}

/** Returns the navigation state and `go(changes)`. Only a new object or view adds a browser history entry. */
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
      history.replaceState(null, "", linkTo(story, before));
      history.pushState(null, "", linkTo(story, after));
    } else {
      timer.current = setTimeout(() => history.replaceState(null, "", linkTo(story, after)), SETTLE_MS);
    }
  }, []);

  return [place, go];
}
