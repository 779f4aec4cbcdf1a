// The header: what was recorded and its outcome, the filters, and the toolbar.

import { useMemo, useRef, useState } from "preact/hooks";
import { Actions } from "./actions.jsx";
import { linkTo, usePage } from "./model/place.js";
import { Dialog } from "./parts/dialog.jsx";
import { Icon, IconButton } from "./parts/icon.jsx";
import { useKeys } from "./parts/keys.js";

const KEYS = [
  ["Space", "Play or pause"],
  ["← →", "Move back or forward in time"],
  [", .", "Previous or next change (of the selected object, if any)"],
  ["Home End", "Go to the start or end (when the timeline has focus)"],
  ["F", "Go to the failure"],
  ["+ − 0", "Zoom in, zoom out, or show the whole run"],
  ["/", "Search"],
  ["Esc", "Close the object details"],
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
    // If the clipboard is unavailable, as on a page served without TLS, the link is still in the address bar.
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
