// Renders the evidence from `argosy why`, in which log lines start with "| ".

const QUOTED = "| ";

export function Evidence({ text }) {
  const lines = text.split("\n").filter((line) => line && line !== "log:");
  const log = lines.filter((line) => line.startsWith(QUOTED)).map((line) => line.slice(QUOTED.length));
  const words = lines.filter((line) => !line.startsWith(QUOTED));
  return (
    <>
      {words.length > 0 && <p>{words.join("\n")}</p>}
      {log.length > 0 && <pre class="evidence">{log.join("\n")}</pre>}
    </>
  );
}
