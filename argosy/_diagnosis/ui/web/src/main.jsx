// The entry point. It loads the recording that is embedded in the page, or else the one that `argosy dashboard` serves.

import { render } from "preact";
import { App } from "./app.jsx";
import { unpack } from "./model/packed.js";
import { Server } from "./model/server.js";
import { Story } from "./model/story.js";

async function start(root) {
  const story = new Story();
  const embedded = document.getElementById("story");
  const server = embedded ? null : new Server(story);
  try {
    if (embedded) story.add(await unpack(embedded.textContent));
    else await server.connect();
  } catch (error) {
    root.firstElementChild.textContent = error.message;
    return;
  }
  document.title = `${story.about.title} · Argosy`;
  root.replaceChildren();
  render(<App story={story} server={server} />, root);
}

start(document.getElementById("page"));
