// Builds dist/site. The pages are first written to site/dist, which is VitePress's root.
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { build } from "vitepress";
import { collectManual } from "../web/manual.mjs";
import { archiveFiles, archiveName, offerArchive } from "./archive.mjs";
import { staging } from "./config.mjs";
import { writeReference } from "./reference.mjs";
import { manualSidebar } from "./sidebar.mjs";

/** @type {(path: string, content: string | Buffer) => void} */
function write(path, content) {
  mkdirSync(dirname(join(staging, path)), { recursive: true });
  writeFileSync(join(staging, path), content);
}

rmSync(staging, { recursive: true, force: true });
const manual = collectManual("index.md");
const archive = archiveFiles();
if (archive) write(`public/${archiveName}`, archive);
for (const [path, content] of manual) write(path, archive ? offerArchive(path, content) : content);
const sidebar = {
  "/reference/": await writeReference(join(staging, "reference"), manual),
  "/": manualSidebar(String(manual.get("docs/index.md"))),
};
write(
  ".vitepress/config.mjs",
  `import { configure } from "../../config.mjs";\nexport default configure(${JSON.stringify(sidebar)});\n`,
);
await build(staging);
