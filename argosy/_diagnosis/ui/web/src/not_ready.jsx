// The list of what is not ready at the current time, and why. It says that all is well only if that is known.

import { usePage } from "./model/place.js";
import { isDuring, lastUntil, likelyCause } from "./model/story.js";
import { stoppedProcesses } from "./model/trust.js";
import { clock, count, status, withAges } from "./model/words.js";
import { Evidence } from "./parts/evidence.jsx";
import { ObjectLink } from "./parts/links.jsx";
import { Section, Some } from "./parts/section.jsx";

/** The evidence of further problems is cut, so that the list can still be skimmed. */
const SHOWN_IN_FULL = 3;

/** Returns the objects that are not ready at the current time, and why, from the latest sample before that time. */
export function useWaits() {
  const { story, moment, t } = usePage();
  const sample = lastUntil(story.waits, t) ?? { t: 0, items: [], more: 0 };
  // A pod that has become ready since the sample has recovered, but one that was ready at the time has not.
  const isOver = ({ object, culprit, looks_ready }) => {
    const [own, other] = [object, culprit].map((id) => moment.look(story.objects[id]));
    return !own || (story.objects[culprit].kind === "Pod" && (!other || (other.tone === "ok" && !looks_ready)));
  };
  const now = story.about.began + t;
  const aged = (item) => ({ ...item, cause: withAges(item.cause, now), evidence: withAges(item.evidence, now) });
  return { ...sample, items: sample.items.filter((item) => !isOver(item)).map(aged) };
}

/** Formats why an object is not ready, or what was observed. The subject is omitted if it is `object` itself. */
export function causeOf({ culprit, subject, cause, label }, object) {
  const text = culprit === object.id ? cause : `${subject}: ${cause}`;
  if (label) return `${label}: ${text}`;
  // A name such as pod/web keeps kubectl's spelling.
  return culprit === object.id && !/^\S*\//.test(text) ? text[0].toUpperCase() + text.slice(1) : text;
}

/** Lists the objects that are drawn as failed. A large recording is not diagnosed at every moment. */
function undiagnosed(moment) {
  const failed = moment.objects.filter((object) => moment.look(object).tone === "bad");
  return failed.map((object) => ({ object: object.id, culprit: object.id, cause: status(moment.look(object)) }));
}

export function NotReady() {
  const { story, moment, t, place, go, passes, unknown } = usePage();
  const waits = useWaits();
  const all = waits.items.length ? waits.items : undiagnosed(moment);
  const statusOf = (id) => status(moment.look(story.objects[id]) ?? {});
  const textOf = (item) =>
    [item.subject, item.cause, item.evidence, statusOf(item.object), statusOf(item.culprit)].join(" ");
  const items = all.filter((item) => passes(story.objects[item.object], textOf(item)));
  const isPast = story.about.live && place.t !== null;
  // The likely cause above this list already has all of its evidence.
  const isLikelyCause = (item) => likelyCause(story)?.object === item.culprit;
  const stopped = stoppedProcesses(story, t);
  const isAllWell = !unknown && !all.length && !waits.more && !stopped.length;
  // Objects may take a while to show a fault, and never do if it keeps their status from being written.
  const hasFault = story.spans.faults.some((span) => isDuring(span, t));
  return (
    <Section title="Not ready">
      {isAllWell && (
        <p class="empty">
          {hasFault
            ? "A fault is active, but no object reports a problem."
            : isPast
              ? `Everything was ready at ${clock(t)}. Go live to see the cluster as it is now.`
              : "Everything is ready at this time."}
        </p>
      )}
      {unknown && <p class="finding">Whether the objects are ready is not known. {unknown}.</p>}
      <Some items={stopped} limit={4}>
        {(span) => (
          <article class="finding" key={span.name}>
            <span class="kind">Process</span> {span.name}
            <p class="said">
              Not running since {clock(span.until)} ({span.text})
            </p>
          </article>
        )}
      </Some>
      <Some items={items} limit={6}>
        {(item, at) => (
          <article class="finding" key={item.object}>
            <ObjectLink object={story.objects[item.object]} />
            <p class="said">{causeOf(item, story.objects[item.object])}</p>
            {at < SHOWN_IN_FULL && !isLikelyCause(item) ? (
              <Evidence text={item.evidence ?? ""} />
            ) : (
              <p class="reason">{item.evidence}</p>
            )}
          </article>
        )}
      </Some>
      {items.length < all.length && (
        <p class="finding">
          The filters hide {count(all.length - items.length, "problem")}.{" "}
          <button class="link accent" onClick={() => go({ namespace: "", search: "" })}>
            Clear the filters
          </button>
        </p>
      )}
      {waits.more > 0 && <p class="empty">And {waits.more} more. The Objects tab lists them first.</p>}
    </Section>
  );
}
