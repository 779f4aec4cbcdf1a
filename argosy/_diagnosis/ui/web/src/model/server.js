// The client for argosy/ui/server.py. It handles the token, polls for new timeline data, and runs actions.

const TOKEN = "argosy-token";
/** Chromium fails new connections when an address of the machine changes, as when another cluster starts. */
const RETRY_DELAYS_MS = [100, 300, 600, 1000];

export class Server {
  /** Why updates have stopped, or an empty string while they continue. */
  trouble = "";
  onNews = () => {};
  #story;
  #token;
  #next = 0;

  constructor(story) {
    this.#story = story;
    // Remove the token from the URL at once, so that it is not in copied links or the history. localStorage is
    // separate for each port.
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

  /** Returns an action's `{command}`. With `run`, runs it and adds `{output, failed}`. Throws if it is rejected. */
  act(action, values, run) {
    const options = { method: "POST", body: JSON.stringify({ action, values }) };
    // An action may have run although its request failed, so it is never retried.
    return run ? this.#ask("run", options, []) : this.#ask("command", options);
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
      throw new Error("The oldest data was dropped to stay within the size limit. Reloading…");
    }
    for (const part of parts) this.#story.add(part);
    this.#next = next;
    this.actions = actions;
    this.trouble = trouble;
  }

  async #ask(path, options, [delay, ...laterDelays] = RETRY_DELAYS_MS) {
    const headers = { Authorization: `Bearer ${this.#token}`, "Content-Type": "application/json" };
    const response = await fetch(path, { ...options, headers }).catch(() => null);
    if (!response) {
      if (!delay) throw new Error("Cannot reach argosy dashboard. Start it again and open the URL that it prints.");
      await new Promise((resolve) => setTimeout(resolve, delay));
      return this.#ask(path, options, laterDelays);
    }
    if (!response.ok) throw new Error(await response.text());
    return response.json();
  }
}
