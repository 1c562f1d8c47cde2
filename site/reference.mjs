// Writes the TypeScript reference as Markdown pages.
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, posix, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { Application, Converter, ReflectionKind } from "typedoc";
import { linkMentions } from "../web/manual.mjs";
import { staging } from "./config.mjs";

const web = fileURLToPath(new URL("../web/", import.meta.url)).replaceAll(sep, "/");

const declarations = `${staging.replaceAll(sep, "/")}/types`;

/**
 * Has the package's own compiler write its declarations, which lack everything private or internal. TypeDoc needs an
 * older compiler, which reads only those.
 * @returns {string} the path of their tsconfig.json
 */
function writeDeclarations() {
  const tsc = `${web}node_modules/typescript/bin/tsc`;
  const options = ["-p", `${web}tsconfig.types.json`, "--outDir", declarations];
  execFileSync(process.execPath, [tsc, ...options], { stdio: "inherit" });
  const config = {
    extends: `${web}tsconfig.json`,
    compilerOptions: { paths: { "*": [`${web}node_modules/*`] } },
    include: [".", `${web}src/cloudflare/modules.d.ts`],
  };
  const path = `${declarations}/tsconfig.json`;
  writeFileSync(path, JSON.stringify(config));
  return path;
}

/**
 * The import path of each entry point of the package, by its declaration file.
 * @returns {Map<string, string>}
 */
function entryPoints() {
  const { name, exports } = JSON.parse(readFileSync(`${web}package.json`, "utf8"));
  const modules = Object.entries(exports).filter(([, { types }]) => types?.endsWith("/index.d.ts"));
  return new Map(
    modules.map(([path, { types }]) => [types.replace("./dist/types", declarations), posix.join(name, path)]),
  );
}

/**
 * @param {string} folder
 * @param {import("../web/manual.mjs").Manual} manual
 * @returns {Promise<import("vitepress").DefaultTheme.SidebarItem[]>} the reference's sidebar
 */
export async function writeReference(folder, manual) {
  const modules = entryPoints();
  const navigationJson = join(folder, "navigation.json");
  const typedoc = await Application.bootstrapWithPlugins({
    plugin: ["typedoc-plugin-markdown", "typedoc-plugin-missing-exports"],
    name: "TypeScript reference",
    tsconfig: writeDeclarations(),
    entryPoints: [...modules.keys()],
    excludeExternals: true,
    internalModule: "not-exported",
    // The package's compiler has checked the sources.
    skipErrorChecking: true,
    disableSources: true,
    readme: "none",
    out: folder,
    navigationJson,
    entryFileName: "index",
    hidePageHeader: true,
    useCodeBlocks: true,
    expandParameters: true,
    parametersFormat: "table",
    indexFormat: "table",
  });
  typedoc.converter.on(Converter.EVENT_CREATE_DECLARATION, (context, reflection) => {
    if (!reflection.kindOf(ReflectionKind.Module)) return;
    const source = context.getSymbolFromReflection(reflection)?.declarations?.[0]?.getSourceFile().fileName;
    reflection.name = modules.get(source) ?? reflection.name;
  });

  const project = await typedoc.convert();
  if (!project) throw new Error("TypeDoc could not read the declarations");
  typedoc.validate(project);
  await typedoc.generateOutputs(project);
  if (typedoc.logger.hasErrors() || typedoc.logger.hasWarnings()) throw new Error("TypeDoc reported problems");
  linkToManual(folder, manual);
  return JSON.parse(readFileSync(navigationJson, "utf8")).map(sidebarItem);
}

/** @type {(folder: string, manual: import("../web/manual.mjs").Manual) => void} */
function linkToManual(folder, manual) {
  const pages = readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".md"));
  for (const page of pages) {
    const path = join(folder, page);
    writeFileSync(path, linkMentions(readFileSync(path, "utf8"), manual, "/"));
  }
}

/**
 * @param {import("typedoc-plugin-markdown").NavigationItem} item
 * @returns {import("vitepress").DefaultTheme.SidebarItem}
 */
function sidebarItem({ title, path, children }) {
  return {
    text: title,
    link: path ? `/reference/${path}` : undefined,
    collapsed: children ? true : undefined,
    items: children?.map(sidebarItem),
  };
}
