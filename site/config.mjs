// The settings of VitePress.
import { fileURLToPath } from "node:url";

export const staging = fileURLToPath(new URL("dist", import.meta.url));
export const output = fileURLToPath(new URL("../dist/site", import.meta.url));
export const base = process.env.SITE_BASE || "/";

// The manual's code has up to 120 columns, and the theme leaves room for 80.
const wideContent = `html:root { --vp-layout-max-width: clamp(1440px, 100vw, 1700px) }
  html .VPDoc.has-aside .content .content-container { max-width: none }`;

/**
 * The anchor of a heading as GitHub makes it, because the manual's links are written for that.
 * @param {string} heading
 * @returns {string}
 */
function slugify(heading) {
  const words = heading.toLowerCase().replace(/[^\p{L}\p{N} _-]/gu, "");
  return words.replaceAll(" ", "-");
}

/**
 * Keeps Vue from evaluating `{{ }}` in inline code.
 * @param {import("vitepress").MarkdownRenderer} markdown
 */
function keepInlineCode(markdown) {
  markdown.renderer.rules.code_inline = (tokens, index) =>
    `<code v-pre>${markdown.utils.escapeHtml(tokens[index].content)}</code>`;
}

/**
 * Leaves the types that cannot be imported out of the search index.
 * @param {string} text
 * @param {import("vitepress").MarkdownEnv} page
 * @param {import("vitepress").MarkdownRenderer} markdown
 * @returns {string}
 */
function renderForSearch(text, page, markdown) {
  return page.relativePath.includes("/not-exported/") ? "" : markdown.render(text, page);
}

/**
 * @param {import("vitepress").DefaultTheme.Sidebar} sidebar
 * @returns {import("vitepress").UserConfig<import("vitepress").DefaultTheme.Config>}
 */
export function configure(sidebar) {
  return {
    title: "hyroute",
    description: "Messaging between pages, edge workers and native programs",
    base,
    outDir: output,
    head: [
      // Without an icon, browsers ask for /favicon.ico.
      ["link", { rel: "icon", href: "data:," }],
      ["style", {}, wideContent],
    ],
    ignoreDeadLinks: "localhostLinks",
    // The sidebars would otherwise be in every page.
    metaChunk: true,
    // The search index is one large chunk, which loads only when somebody searches.
    vite: { build: { chunkSizeWarningLimit: 2000 } },
    markdown: { anchor: { slugify }, attrs: { disable: true }, config: keepInlineCode },
    themeConfig: {
      nav: [
        { text: "Manual", link: "/docs/", activeMatch: "^/docs/" },
        { text: "Reference", link: "/reference/", activeMatch: "^/reference/" },
        { text: "Changelog", link: "/CHANGELOG" },
      ],
      sidebar,
      outline: [2, 3],
      search: { provider: "local", options: { _render: renderForSearch } },
    },
  };
}
