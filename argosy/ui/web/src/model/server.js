// The page's side of argosy/ui/server.py: the token, parts of the story as they come, and actions.

const TOKEN = "argosy-token";

export class Server {
  /** Why the story no longer grows; empty while it does. */
  trouble = "";
  onNews = () => {};
  #story;
  #token;
  #next = 0;

  constructor(story) {
    this.#story = story;
    // Out of the address at once, so that neither a copied link nor the history has it. Storage is by port.
    const given = new URLSearchParams(location.hash.slice(1)).get("token");
    if (given) {
      localStorage.setItem(TOKEN, given);
      history.replaceState(null, "", location.pathname);
    }
    this.#token = localStorage.getItem(TOKEN);
    addEventListener("hashchange", () => location.hash.startsWith("#token=") && location.reload());
  }

  async connect() {
    await this.#read();
    if (this.#story.about.live) this.#follow();
  }

  /** `{command}`, and with `run` also `{output, failed}`. Throws what the server refuses. */
  act(action, values, run) {
    return this.#ask(run ? "run" : "command", { method: "POST", body: JSON.stringify({ action, values }) });
  }

  async #follow() {
    while (!this.trouble) {
      try {
        await this.#read();
      } catch (error) {
        this.trouble = error.message;
      }
      this.onNews();
    }
  }

  async #read() {
    const { parts, next, anew, actions, trouble } = await this.#ask(`story?from=${this.#next}`);
    if (anew) {
      location.reload();
      throw new Error("The oldest part of the run made room for more. Loading again…");
    }
    for (const part of parts) this.#story.add(part);
    this.#next = next;
    this.actions = actions;
    this.trouble = trouble;
  }

  async #ask(path, options) {
    const headers = { Authorization: `Bearer ${this.#token}`, "Content-Type": "application/json" };
    const response = await fetch(path, { ...options, headers }).catch(() => {
      throw new Error("argosy ui has ended. Start it again and open the address that it prints.");
    });
    if (!response.ok) throw new Error(await response.text());
    return response.json();
  }
}
