// `make page`: bundles src/ into ../built/, which is committed so that installing Argosy needs no Node.js.

import { createHash } from "node:crypto";
import { readFileSync, readdirSync, statSync } from "node:fs";
import { build } from "esbuild";

// tests/unit/argosy/ui/test_page.py computes the same digest, to notice a stale bundle.
const sources = readdirSync("src", { recursive: true }).map((name) => `src/${name}`);
const digest = createHash("sha256");
for (const name of ["build.js", "package-lock.json", ...sources].sort()) {
  if (statSync(name).isFile()) digest.update(`${name}\0`).update(readFileSync(name));
}
const stamp = `/* Made by \`make page\`; do not edit. Sources: ${digest.digest("hex")} */`;
const licence = readFileSync("node_modules/preact/LICENSE", "utf8");

await build({
  entryPoints: [
    { in: "src/main.jsx", out: "page" },
    { in: "src/style/index.css", out: "page" },
  ],
  outdir: "../built",
  bundle: true,
  minify: true,
  lineLimit: 160,
  target: ["chrome120", "firefox120", "safari17.4"],
  jsx: "automatic",
  jsxImportSource: "preact",
  banner: { js: `${stamp}\n/* Includes Preact.\n\n${licence}*/`, css: stamp },
});
