// Bundles a worker with wrangler, offline, and configures workerd to run the result.
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const here = (path) => fileURLToPath(new URL(path, import.meta.url));

/** @type {string} */
export const workerdProgram = createRequire(import.meta.url)("workerd").default;

/** @typedef {{ config: any, project: string, modules: string, v8Flags?: string[] }} Bundle */

/**
 * Copies a project into `folder`, installs the built package beside it, and bundles it as `wrangler deploy` would.
 * @param {string} configFile @param {string} folder @returns {Bundle}
 */
export function bundle(configFile, folder, dist = here("../../web/dist")) {
  const [project, modules] = [join(folder, "project"), join(folder, "bundle")];
  cpSync(dirname(configFile), project, { recursive: true, filter: (path) => basename(path) !== "node_modules" });
  cpSync(dist, join(project, "node_modules/hyroute/dist"), { recursive: true });
  cpSync(here("../../web/package.json"), join(project, "node_modules/hyroute/package.json"));
  const env = {
    ...process.env,
    XDG_CONFIG_HOME: folder,
    WRANGLER_SEND_METRICS: "false",
    WRANGLER_SEND_ERROR_REPORTS: "false",
    WRANGLER_HIDE_BANNER: "true", // and with it the update check
  };
  const command = ["deploy", "--dry-run", "--config", basename(configFile), "--outdir", modules];
  execFileSync(process.execPath, [here("node_modules/wrangler/bin/wrangler.js"), ...command], { cwd: project, env });
  return { config: JSON.parse(readFileSync(configFile, "utf8")), project, modules };
}

/**
 * Writes workerd's configuration into `folder`, which also holds the objects' storage, and returns its path.
 * @param {Bundle} bundled @param {string} folder @param {Record<string, string>} vars
 */
export function configure(
  { config, modules, v8Flags = ["--expose-gc"] },
  folder,
  vars,
  date = config.compatibility_date,
) {
  const quote = JSON.stringify;
  const storage = join(folder, "storage");
  mkdirSync(storage, { recursive: true });
  cpSync(modules, folder, { recursive: true });
  const embed = (suffix, kind) =>
    readdirSync(modules)
      .filter((name) => name.endsWith(suffix))
      .map((name) => `(name = "${name}", ${kind} = embed "${name}")`);
  const classes = config.migrations.flatMap((migration) => migration.new_sqlite_classes);
  const bindings = [
    ...config.durable_objects.bindings.map((b) => `(name = "${b.name}", durableObjectNamespace = "${b.class_name}")`),
    ...Object.entries({ ...config.vars, ...vars }).map(([name, text]) => `(name = "${name}", text = ${quote(text)})`),
  ];
  const path = join(folder, "config.capnp");
  writeFileSync(
    path,
    `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  services = [
    (name = "internet", network = (allow = ["private", "local"])),
    (name = "disk", disk = (path = ${quote(storage)}, writable = true)),
    (name = "main", worker = (
      modules = [${[...embed(".js", "esModule"), ...embed(".wasm", "wasm")]}],
      compatibilityDate = "${date}",
      durableObjectNamespaces = [${classes.map((name) => `(className = "${name}", uniqueKey = "${name}", enableSql = true)`)}],
      durableObjectStorage = (localDisk = "disk"),
      bindings = [${bindings}],
    )),
  ],
  sockets = [(name = "http", http = (), service = "main")],
  v8Flags = ${quote(v8Flags)},
);
`,
  );
  return path;
}
