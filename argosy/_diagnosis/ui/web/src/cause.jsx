// The left pane: the likely cause, the failed assertion, the objects that are not ready, and the test's steps.

import { useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { Journal } from "./lists/journal.jsx";
import { usePage } from "./model/place.js";
import { lastUntil, likelyCause } from "./model/story.js";
import { duration } from "./model/words.js";
import { NotReady } from "./not_ready.jsx";
import { Evidence } from "./parts/evidence.jsx";
import { Icon } from "./parts/icon.jsx";
import { reveal } from "./parts/measure.js";
import { ObjectLink, TimeLink } from "./parts/links.jsx";
import { Section } from "./parts/section.jsx";

export function Cause() {
  const { story } = usePage();
  const { failure, findings } = story;
  const first = likelyCause(story);
  const others = first ? findings.slice(1) : findings;
  return (
    <>
      <div class="scroll cause" tabIndex={0} role="group" aria-label="Findings">
        {failure && (
          <Section title={first?.symptom ? first.label || "No cause found; observed" : "Likely cause"}>
            {first ? (
              <Finding finding={first} isFirst />
            ) : (
              <p class="empty">
                {failure.programming_error
                  ? "This exception points to a mistake in the test's own code, so no cause is suggested."
                  : "No likely cause was found. The Changes and Logs tabs show what led up to the failure."}
              </p>
            )}
          </Section>
        )}
        {failure && <Failure failure={failure} />}
        {others.length > 0 && (
          <Section title={failure ? "Other findings" : "Findings"}>
            {others.map((finding) => (
              <Finding finding={finding} />
            ))}
          </Section>
        )}
        <NotReady />
      </div>
      {story.spans.steps.length ? <Steps /> : <Highlights />}
    </>
  );
}

function Finding({ finding, isFirst }) {
  const { story } = usePage();
  const object = story.objects[finding.object];
  return (
    <article class={isFirst ? "finding first" : "finding"}>
      <h3>{finding.title}</h3>
      {object && <ObjectLink object={object} tab={finding.tab} />}
      <Evidence text={finding.text} />
      {finding.evidence.length > 0 && (
        <ul class="evidence">
          {finding.evidence.slice(isFirst ? 0 : -1).map((item) => (
            <li>
              <TimeLink t={item.t} object={story.objects[item.object]} />
              <span>{item.text}</span>
            </li>
          ))}
        </ul>
      )}
    </article>
  );
}

function Failure({ failure }) {
  const [first, ...more] = failure.message.split("\n\n");
  const details = failure.details || more.join("\n\n");
  return (
    <Section title="The test failed" aside={<TimeLink t={failure.t} />}>
      <div class="failure">
        <pre tabIndex={0}>{first}</pre>
        {details ? (
          <details>
            <summary>{failure.place || "Details"}</summary>
            <pre tabIndex={0}>{details}</pre>
          </details>
        ) : (
          <p class="faint">{failure.place}</p>
        )}
      </div>
    </Section>
  );
}

function Steps() {
  const { story, t, go } = usePage();
  // The header names the test, if there is only one.
  const inner = story.spans.steps.filter((step) => step.depth > 0);
  const skipped = inner.length && inner.length === story.spans.steps.length - 1 ? 1 : 0;
  const steps = skipped ? inner : story.spans.steps;
  const current = lastUntil(steps, t);
  const row = useRef();
  useLayoutEffect(() => reveal(row.current), [current]);
  return (
    <Section title="Test steps" class="steps">
      <ol class="scroll">
        {steps.map((step) => (
          <li key={step.id} class={step.t > t ? "later" : ""} style={{ "--depth": step.depth - skipped }}>
            <button
              ref={step === current ? row : null}
              aria-current={step === current}
              title={step.text}
              onClick={() => go({ t: step.until ?? step.t })}
            >
              <Icon name={step.tone} label={{ ok: "passed", bad: "failed", busy: "unfinished" }[step.tone]} />
              <span class="clip">{step.text}</span>
              <span class="faint">{step.until !== null && duration(step.until - step.t)}</span>
            </button>
          </li>
        ))}
      </ol>
    </Section>
  );
}

/** Lists writes by users, faults and restarts. It replaces the test's steps in a recording that has none. */
function Highlights() {
  const { story } = usePage();
  const entries = useMemo(() => {
    const own = new Set(story.spans.processes.map((process) => process.name));
    const isByPerson = ({ user, writer, object }) =>
      user && !user.startsWith("system:") && !own.has(writer) && !object.routine;
    const writes = story.changes
      .filter(isByPerson)
      .map((change) => ({ ...change, text: change.summary || change.op }));
    const faults = story.spans.faults.map((fault) => ({ ...fault, icon: "fault" }));
    const restarts = story.restarts.map((restart) => ({ ...restart, icon: "restart" }));
    return [...writes, ...faults, ...restarts].sort((a, b) => a.t - b.t);
  }, [story.edition]);
  return (
    <Section title="Highlights" class="steps highlights">
      <Journal entries={entries} name="Highlights" empty="No user changes, faults or restarts so far." class="">
        {({ icon, object, text }) => (
          <span class="what">
            {icon && <Icon name={icon} />}
            {object && <ObjectLink object={object} />} <span class={object && "faint"}>{text}</span>
          </span>
        )}
      </Journal>
    </Section>
  );
}
