// The top line: what was recorded and how it ended, the filters, and the page's own tools.

import { useMemo, useRef, useState } from "preact/hooks";
import { Actions } from "./actions.jsx";
import { linkTo, usePage } from "./model/place.js";
import { Dialog } from "./parts/dialog.jsx";
import { Icon, IconButton } from "./parts/icon.jsx";
import { useKeys } from "./parts/keys.js";

const KEYS = [
  ["Space", "Play or pause"],
  ["← →", "Earlier or later"],
  [", .", "Previous or next change, of the open object if there is one"],
  ["Home End", "Beginning or end, on the timeline"],
  ["F", "The moment of failure"],
  ["+ − 0", "Zoom in, out, or show the whole run"],
  ["/", "Search"],
  ["Esc", "Close the object"],
];

export function Header() {
  const { story, server, place, go } = usePage();
  const [isHelping, setHelping] = useState(false);
  const search = useRef();
  useKeys({ "/": () => search.current.select(), "?": () => setHelping(true) });
  const namespaces = useMemo(
    () => [...new Set(story.sorted.map((object) => object.namespace))].filter(Boolean),
    [story.sorted],
  );
  return (
    <header>
      <span class="brand">Argosy</span>
      <h1 title={story.about.title}>{story.about.title.replace(/^\S+?\.py::/, "")}</h1>
      <Outcome />
      <div class="tools">
        {story.about.live && <Actions about="cluster" />}
        <select aria-label="Namespace" value={place.namespace} onChange={(e) => go({ namespace: e.target.value })}>
          <option value="">All namespaces</option>
          {namespaces.map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
        <input
          ref={search}
          type="search"
          aria-label="Search"
          placeholder="Search"
          value={place.search}
          onInput={(e) => go({ search: e.target.value })}
        />
        <CopyLink />
        <IconButton icon="theme" label="Switch between light and dark" onClick={switchTheme} />
        <IconButton icon="keyboard" label="Keyboard shortcuts" onClick={() => setHelping(true)} />
      </div>
      {server?.trouble && (
        <p class="trouble" role="alert">
          {server.trouble}
        </p>
      )}
      {isHelping && (
        <Dialog title="Keyboard shortcuts" onClose={() => setHelping(false)}>
          <dl class="keys">
            {KEYS.map(([keys, meaning]) => (
              <>
                <dt>
                  {keys.split(" ").map((key) => (
                    <kbd>{key}</kbd>
                  ))}
                </dt>
                <dd>{meaning}</dd>
              </>
            ))}
          </dl>
        </Dialog>
      )}
    </header>
  );
}

function Outcome() {
  const { story, server } = usePage();
  const tests = story.spans.steps.filter((step) => step.depth === 0);
  let [tone, word] = ["none", "Recording"];
  if (story.about.live) [tone, word] = server.trouble ? ["bad", "Disconnected"] : ["ok", "Live"];
  else if (story.failure) [tone, word] = ["bad", "Failed"];
  else if (tests.length && tests.every((step) => step.tone === "ok")) [tone, word] = ["ok", "Passed"];
  return (
    <span class={`badge ${tone}`}>
      {tone !== "none" && <Icon name={tone} />}
      {word}
    </span>
  );
}

function CopyLink() {
  const { place, t } = usePage();
  const [copied, setCopied] = useState("");
  const link = linkTo({ ...place, t });
  const copy = async () => {
    history.replaceState(null, "", link);
    // Where there is no clipboard, as on a page served without TLS, the address bar has the link.
    await navigator.clipboard?.writeText(location.href).then(
      () => setCopied(link),
      () => {},
    );
  };
  const isCopied = copied === link;
  return (
    <IconButton
      icon={isCopied ? "check" : "link"}
      label={isCopied ? "Copied" : "Copy a link to this moment"}
      onClick={copy}
    />
  );
}

function switchTheme() {
  const { dataset } = document.documentElement;
  const isDark = dataset.theme ? dataset.theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  dataset.theme = isDark ? "light" : "dark";
  dispatchEvent(new Event("themechange"));
}
