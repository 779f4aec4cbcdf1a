// Actions on a live cluster. The server lists the actions and shows each command line before it is run.

import { useEffect, useState } from "preact/hooks";
import { usePage } from "./model/place.js";
import { isDuring } from "./model/story.js";
import { Dialog } from "./parts/dialog.jsx";

/** Renders the action buttons for `object`, or for the whole cluster. */
export function Actions({ about, object }) {
  const { server } = usePage();
  const [open, setOpen] = useState(null);
  const offered = server.actions.filter((action) => action.about.includes(about));
  const groups = [...new Set(offered.map((action) => action.button))];
  return (
    <>
      {groups.map((name) => (
        <button class="button" disabled={Boolean(server.trouble)} onClick={() => setOpen(name)}>
          {name}…
        </button>
      ))}
      {open && (
        <Dialog title={object ? `${open}: ${object.kind} ${object.name}` : open} onClose={() => setOpen(null)}>
          <Choice actions={offered.filter((action) => action.button === open)} object={object} />
        </Dialog>
      )}
    </>
  );
}

function Choice({ actions, object }) {
  const [chosen, setChosen] = useState(0);
  return (
    <>
      {actions.length > 1 && (
        <label class="field">
          Action
          <select value={chosen} onChange={(e) => setChosen(Number(e.target.value))}>
            {actions.map((action, at) => (
              <option value={at}>{action.title}</option>
            ))}
          </select>
        </label>
      )}
      <Form key={chosen} action={actions[chosen]} object={object} />
    </>
  );
}

function Form({ action, object }) {
  const { story, server, moment, go } = usePage();
  const running = story.spans.processes.filter((span) => isDuring(span, story.end)).map((span) => span.name);
  const components = [...new Set(running)].sort();
  const known = object
    ? { kind: object.kind.toLowerCase(), namespace: object.namespace, name: object.name, component: object.name }
    : { component: components[0] ?? "" };
  const [values, setValues] = useState({
    ...Object.fromEntries(action.fields.map((field) => [field.name, field.preset])),
    ...known,
    replicas: String((object && moment.look(object)?.replicas) ?? 1),
  });
  const [answer, setAnswer] = useState({});

  useEffect(() => {
    let isLatest = true;
    const show = (said) => isLatest && setAnswer({ ...said, values });
    server.act(action.name, values, false).then(show, (error) => show({ output: error.message, failed: true }));
    return () => (isLatest = false);
  }, [values]);

  // Only the command that is shown can be run.
  const canRun = answer.command && answer.values === values && !answer.isRunning;
  const run = async (event) => {
    event.preventDefault();
    if (!canRun) return;
    setAnswer({ command: answer.command, isRunning: true });
    go({ t: null });
    const said = await server
      .act(action.name, values, true)
      .catch((error) => ({ output: error.message, failed: true }));
    setAnswer({ command: answer.command, ...said, values });
  };

  return (
    <form onSubmit={run}>
      {action.fields.map(({ name, label }) => {
        const edit = (e) => setValues({ ...values, [name]: e.target.value });
        if (name === "component" && object) return null;
        return (
          <label class="field">
            {label}
            {name === "component" ? (
              <select value={values[name]} onChange={edit}>
                {components.map((component) => (
                  <option key={component}>{component}</option>
                ))}
              </select>
            ) : (
              <input value={values[name]} onInput={edit} autofocus />
            )}
          </label>
        );
      })}
      {answer.command && <pre class="command">{answer.command}</pre>}
      <pre role="status" class={answer.failed ? "output bad" : "output"}>
        {answer.isRunning ? "Running…" : answer.output}
      </pre>
      <button class="button primary" aria-disabled={!canRun}>
        Run
      </button>
    </form>
  );
}
