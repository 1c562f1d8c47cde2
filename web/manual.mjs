// Collects the manual for the npm package and the site: docs/, and all that it links to, so that no link is broken.
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join, posix, sep } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("..", import.meta.url));
const image = /\.(png|jpe?g|gif|svg|webp)$/;
// Code is matched too, so that what looks like a link inside it is left alone.
const codeOrLink = /(`+).*?(?<!`)\1(?!`)|\]\(([^\s)#:]+)(#[^\s)]*)?\)/gs;
const pageMention = /(?<![\w./-])(?:[\w-]+\/)*[\w-]+\.md\b/g;

/** @typedef {Map<string, string | Buffer>} Manual The content of each file, by its path in the manual. */

/**
 * @param {string} indexName The name that each README.md gets.
 * @returns {Manual}
 */
export function collectManual(indexName = "README.md") {
  const docs = readdirSync(join(root, "docs"), { recursive: true, encoding: "utf8" });
  const pages = docs.filter((name) => name.endsWith(".md")).map((name) => `docs/${name.replaceAll(sep, "/")}`);
  // The loop also visits the sources that `relink` adds.
  const sources = new Set(["README.md", ...pages.sort()]);
  /** @type {Manual} */
  const manual = new Map();
  for (const source of sources) {
    const content = source.endsWith(".md") ? relink(source, sources, indexName) : contentOf(source);
    manual.set(pathOf(source, indexName), content);
  }
  return manual;
}

/**
 * Turns each mention of a page in a doc comment, such as docs/rooms.md, into a link.
 * @param {string} text
 * @param {Manual} manual
 * @param {string} folder The way from the text's file to the manual.
 * @returns {string}
 */
export function linkMentions(text, manual, folder) {
  return text.replace(pageMention, (mention) => {
    const page = [mention, `docs/internals/${mention}`].find((path) => manual.has(path));
    return page ? `[${mention}](${posix.join(folder, page)})` : mention;
  });
}

/**
 * Reads a page, points its links at the manual's files, and adds their targets to `sources`.
 * @param {string} page
 * @param {Set<string>} sources
 * @param {string} indexName
 * @returns {string}
 */
function relink(page, sources, indexName) {
  return readFileSync(join(root, page), "utf8").replace(codeOrLink, (match, _quotes, link, heading = "") => {
    const target = link && posix.join(posix.dirname(page), link).replace(/\/$/, "");
    // docs_test.go reports a broken link. It need not stop the build.
    if (!target || !existsSync(join(root, target))) return match;
    const source = existsSync(join(root, target, "README.md")) ? posix.join(target, "README.md") : target;
    sources.add(source);
    return `](${posix.relative(posix.dirname(pathOf(page, indexName)), pathOf(source, indexName))}${heading})`;
  });
}

/**
 * The path of a source in the manual. It has no hidden folder, which the site's generator would skip.
 * @param {string} source
 * @param {string} indexName
 * @returns {string}
 */
function pathOf(source, indexName) {
  const path = source.replace(/(^|\/)\./g, "$1").replace(/(^|\/)README\.md$/, `$1${indexName}`);
  return path.endsWith(".md") || image.test(path) ? path : `${path}.md`;
}

/**
 * An image as it is, or a page that shows a file or lists a folder.
 * @param {string} source
 * @returns {string | Buffer}
 */
function contentOf(source) {
  const path = join(root, source);
  if (image.test(source)) return readFileSync(path);
  const text = statSync(path).isDirectory() ? readdirSync(path).join("\n") : readFileSync(path, "utf8");
  const fence = "````";
  return `# \`${source}\`\n\n${fence}${posix.extname(source).slice(1)}\n${text.trimEnd()}\n${fence}\n`;
}
