import { readFileSync } from "node:fs";

const docs = new URL("../../../docs/", import.meta.url);

/** The code blocks of a page in one language, with only the node's port changed. `page` is relative to docs/. */
export function examples(page, language, port) {
  const text = readFileSync(new URL(page, docs), "utf8");
  return [...text.matchAll(/^```(\w+)\n(.*?)^```/gms)]
    .filter((block) => block[1] === language)
    .map((block) => block[2].replaceAll("localhost:8080", `localhost:${port}`));
}
