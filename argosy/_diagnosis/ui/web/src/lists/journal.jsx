// A chronological list that scrolls to the current time and dims later entries.
// Only the entries around that time are rendered, so long lists stay fast.

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { usePage } from "../model/place.js";
import { countUntil } from "../model/story.js";
import { number } from "../model/words.js";
import { TimeLink } from "../parts/links.jsx";
import { reveal } from "../parts/measure.js";

const REACH = 40;

export function Journal({ entries, name, empty, class: kind, children: draw }) {
  const { t } = usePage();
  const now = countUntil(entries, t);
  const [, redraw] = useState();
  const drawn = useRef({ from: 0, to: 0 }).current;
  if (now <= drawn.from || now >= drawn.to) Object.assign(drawn, { from: now - REACH, to: now + REACH });
  const [from, to] = [Math.max(drawn.from, 0), Math.min(drawn.to, entries.length)];
  const widen = (more) => redraw({ ...Object.assign(drawn, more) });

  const pane = useRef();
  useLayoutEffect(() => reveal(pane.current?.querySelector(".entry[aria-current=true]")), [entries[now - 1]?.t]);

  if (!entries.length) return <p class="empty padded">{empty}</p>;
  return (
    <div ref={pane} class={`scroll journal ${kind}`} role="group" aria-label={name}>
      {from > 0 && (
        <button class="link more" onClick={() => widen({ from: from - 8 * REACH })}>
          {number(from)} earlier
        </button>
      )}
      <ol>
        {entries.slice(from, to).map((entry, at) => (
          <li key={from + at} class={from + at < now ? "entry" : "entry later"} aria-current={from + at === now - 1}>
            <TimeLink t={entry.t} />
            {draw(entry, at ? entries[from + at - 1] : undefined)}
          </li>
        ))}
      </ol>
      {to < entries.length && (
        <button class="link more" onClick={() => widen({ to: to + 8 * REACH })}>
          {number(entries.length - to)} later
        </button>
      )}
    </div>
  );
}
