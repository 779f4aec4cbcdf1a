// The timeline data of a run, assembled from the parts that argosy/_diagnosis/ui/story/story.py builds.
// Times are seconds since the start. Objects refer to each other by their index in `objects`.

import { keepIntegers, unpack } from "./packed.js";

export class Story {
  about = {};
  end = 0;
  /** The number of parts added so far. Components use it as a cache key. */
  edition = 0;
  objects = [];
  byKey = new Map();
  /** The objects sorted by namespace and name, with numbers in natural order. */
  sorted = [];
  changes = [];
  events = [];
  logs = [];
  refusals = [];
  warnings = [];
  restarts = [];
  /** How many requests each traffic probe has sent, in batches, and those that were lost. */
  probed = [];
  losses = [];
  usage = [];
  waits = [];
  spans = { steps: [], faults: [], processes: [], gaps: [] };
  findings = [];
  failure = null;
  #looks = [];
  #texts = [];
  #packs = [];
  /** Each object's display status after the first `#applied` changes. */
  #current = [];
  #applied = 0;

  add(part) {
    for (const { key, kind, namespace, name, custom, routine, system } of part.objects) {
      const order = `${namespace} ${name}`.replace(/\d+/g, (digits) => digits.padStart(8, "0"));
      const id = this.objects.length;
      const object = {
        id,
        key,
        kind,
        namespace,
        name,
        custom,
        routine,
        system,
        order,
        changes: [],
        events: [],
        logs: [],
      };
      this.objects.push(object);
      this.#current.push(undefined);
      this.byKey.set(object.key, object);
    }
    if (part.objects.length) this.sorted = this.objects.toSorted((a, b) => (a.order < b.order ? -1 : 1));
    append(this.#looks, part.looks);
    append(this.#texts, part.texts);
    append(this.#packs, part.packs);
    for (const row of part.changes) this.#addChange(row);
    for (const name of ["events", "logs", "refusals", "warnings", "restarts", "probed", "losses"]) {
      const unsorted = new Set();
      for (const entry of part[name]) {
        entry.object = this.objects[entry.object];
        // An Event, a log line or a lost request may be older than the moment at which it was recorded.
        entry.t = entry.happened ?? entry.t;
        for (const list of [entry.object?.[name], this[name]]) {
          if (list?.at(-1)?.t > entry.t) unsorted.add(list);
          list?.push(entry);
        }
      }
      for (const list of unsorted) list.sort((a, b) => a.t - b.t);
    }
    append(this.usage, part.usage);
    append(this.waits, part.waits);
    for (const [name, spans] of Object.entries(part.spans)) {
      for (const span of spans) this.spans[name][span.id] = span;
    }
    this.about = part.about;
    this.end = part.end;
    this.findings = part.findings;
    this.failure = part.failure;
    this.edition++;
  }

  #addChange([t, id, op, revision, writer, user, summary, look, pack]) {
    const object = this.objects[id];
    const texts = this.#texts;
    const change = {
      t,
      object,
      op,
      revision,
      writer: texts[writer],
      user: texts[user],
      summary: texts[summary],
      look: this.#looks[look],
      lookBefore: object.changes.at(-1)?.look,
      pack,
    };
    object.changes.push(change);
    this.changes.push(change);
  }

  /** Returns each object's display status at `t`. Only the changes since the previous call's time are replayed. */
  looksAt(t) {
    const wanted = countUntil(this.changes, t);
    while (this.#applied !== wanted) {
      const isForward = this.#applied < wanted;
      const change = this.changes[isForward ? this.#applied++ : --this.#applied];
      this.#current[change.object.id] = isForward ? change.look : change.lookBefore;
    }
    return this.#current.slice();
  }

  /** Returns the object after each of its changes, or null after a deletion. Only its own packs are decompressed. */
  async versions(object) {
    const versions = [];
    for (const number of new Set(object.changes.map((change) => change.pack))) {
      if (typeof this.#packs[number] === "string") this.#packs[number] = unpack(this.#packs[number], keepIntegers);
      for (const edits of (await this.#packs[number])[object.id]) {
        versions.push(edits.reduce((body, [path, ...value]) => edited(body, path, value), versions.at(-1) ?? null));
      }
    }
    return versions;
  }
}

/** Returns a copy with the field at `path` set to the only element of `value`, or removed if `value` is empty. */
function edited(body, [step, ...rest], value) {
  if (step === undefined) return value[0];
  if (Array.isArray(body)) return body.with(step, edited(body[step], rest, value));
  const copy = { ...body, [step]: edited(body[step], rest, value) };
  if (!rest.length && !value.length) delete copy[step];
  return copy;
}

/** Appends items one by one, because `push(...more)` overflows the stack with a large recording. */
function append(list, more) {
  for (const item of more) list.push(item);
}

/** Returns how many entries of a chronological list have happened by time `t`. */
export function countUntil(entries, t) {
  let [low, high] = [0, entries.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (entries[middle].t <= t) low = middle + 1;
    else high = middle;
  }
  return low;
}

export function lastUntil(entries, t) {
  return entries[countUntil(entries, t) - 1];
}

export function isDuring(span, t) {
  return span.t <= t && (span.until === null || t < span.until);
}

/** Returns the finding that a failed test shows first, unless there are only those of earlier tests. */
export function likelyCause({ failure, findings }) {
  return failure && findings[0] && !findings[0].leftover ? findings[0] : undefined;
}
