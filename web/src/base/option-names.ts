import { HyrouteError } from "./errors.ts";

/**
 * Every key of an options type, so that the compiler keeps the two alike. Error messages list the keys that are true;
 * false is for those that applications do not write.
 */
export type OptionNames<Options> = Readonly<Record<keyof Options, boolean>>;

type Names = Readonly<Record<string, boolean>>;

/** The error for options that are no object, or have an unknown key. Ignoring a misspelt `secret` would do harm. */
export function optionsError(call: string, options: unknown, names: Names): HyrouteError | undefined {
  if (options != null && typeof options !== "object")
    return new HyrouteError("bad-option", `${call}: the options must be an object, got a ${typeof options}`);
  for (const name in options) {
    if (typeof names[name] === "boolean") continue;
    const known = Object.keys(names).filter((key) => names[key]);
    const hint = known.length > 0 ? `the options are ${known.join(", ")}` : "this call takes none";
    return new HyrouteError("bad-option", `${call}: unknown option "${name}"; ${hint}`);
  }
  return undefined;
}

/** Throws the result of `optionsError`. */
export function checkOptions(call: string, options: unknown, names: Names): void {
  const error = optionsError(call, options, names);
  if (error) throw error;
}

/** For a call without options. Only a plain object counts, because the call may be a handler that gets an event. */
export function checkNoOptions(call: string, given: unknown): void {
  if (given?.constructor === Object) checkOptions(call, given, {});
}
