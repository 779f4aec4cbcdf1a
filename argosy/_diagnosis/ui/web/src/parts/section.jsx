// A titled section of a pane, and a list that stays short however large the cluster is.

import { useState } from "preact/hooks";
import { number } from "../model/words.js";

export const URGENCY = ["bad", "busy"];

export function Section({ title, aside, children, class: name }) {
  return (
    <section class={name}>
      <div class="heading">
        <h2>{title}</h2>
        {aside && <span>{aside}</span>}
      </div>
      {children}
    </section>
  );
}

/** Renders the first `limit` items and a button for more. If some are hidden, `toneOf` puts unhealthy ones first. */
export function Some({ items, limit, toneOf, children: draw }) {
  const [shown, setShown] = useState(limit);
  if (items.length <= shown) return items.map(draw);
  return (
    <>
      {(toneOf ? unwellFirst(items, toneOf) : items).slice(0, shown).map(draw)}
      <button class="link more" onClick={() => setShown(shown * 4)}>
        {number(items.length - shown)} more
      </button>
    </>
  );
}

export function unwellFirst(items, toneOf) {
  const groups = [[], [], []];
  for (const item of items) groups.at(URGENCY.indexOf(toneOf(item))).push(item);
  return groups[0].concat(groups[1], groups[2]);
}
