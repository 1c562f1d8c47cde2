// Checks the options of startNode.
import { inspect } from "node:util";
import type { NodeOptions } from "./types.ts";

// This also holds for the objects of another realm, as in Jest.
export function isRecord(value: unknown): value is Record<string, unknown> {
  return Object.prototype.toString.call(value) === "[object Object]";
}

const isPath = (value: unknown) => typeof value === "string" && value !== "";
const isPort = (value: unknown) => Number.isInteger(value) && Number(value) >= 0 && Number(value) <= 65535;
const isStrings = (value: unknown) => Array.isArray(value) && value.every((item) => typeof item === "string");

const rules: Record<keyof NodeOptions, { expected: string; accepts: (value: unknown) => boolean }> = {
  config: { expected: "an object or a path", accepts: (value) => isRecord(value) || isPath(value) },
  data: { expected: "a path or a boolean", accepts: (value) => isPath(value) || typeof value === "boolean" },
  flags: { expected: "an array of strings", accepts: isStrings },
  port: { expected: "an integer from 0 to 65535", accepts: isPort },
  env: { expected: "an object", accepts: isRecord },
  log: { expected: "a function", accepts: (value) => typeof value === "function" },
};

export function checkOptions(options: NodeOptions): void {
  checkTypes(options);
  refuseBoth(options, "config", "--config");
  refuseBoth(options, "data", "--data");
  refuseBoth(options, "port", "--listen");
}

/** It has the code of the client's errors, whose class this package does not depend on. */
function badOption(text: string): TypeError {
  return Object.assign(new TypeError(`startNode: ${text}`), { code: "bad-option" });
}

function checkTypes(options: unknown): void {
  if (!isRecord(options)) throw badOption(`the options must be an object, got ${inspect(options)}`);
  for (const [name, value] of Object.entries(options)) {
    if (!Object.hasOwn(rules, name)) {
      throw badOption(`unknown option "${name}"; the options are ${Object.keys(rules).join(", ")}`);
    }
    const { expected, accepts } = rules[name as keyof NodeOptions];
    if (value !== undefined && !accepts(value)) {
      throw badOption(`${name} must be ${expected}, got ${inspect(value)}`);
    }
  }
}

function refuseBoth(options: NodeOptions, name: keyof NodeOptions, flag: string): void {
  if (options[name] && options.flags?.some((argument) => argument.split("=")[0] === flag)) {
    throw badOption(`pass either the option ${name} or the flag ${flag}, not both`);
  }
}
