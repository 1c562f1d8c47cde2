// The manual's sidebar, read from its index so that there is no second list of pages.
import { posix } from "node:path";

/**
 * Makes a group for each table row or heading of docs/README.md, with the pages that it links to.
 * @param {string} index
 * @returns {import("vitepress").DefaultTheme.SidebarItem[]}
 */
export function manualSidebar(index) {
  const groups = [];
  for (const line of index.split("\n")) {
    const title = /^(?:#+|\|) ([^[|]+?)(?: \||$)/.exec(line)?.[1];
    if (title) groups.push({ text: title, collapsed: true, items: [] });
    for (const [, text, page] of line.matchAll(/\[([^\]]+)\]\(([^):]+)\)/g)) {
      groups.at(-1).items.push({ text, link: posix.join("/docs", page) });
    }
  }
  const filled = groups.filter((group) => group.items.length > 0);
  filled[0].collapsed = false;
  return filled;
}
