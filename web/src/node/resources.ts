// Finds hyroute.wasm and the dependencies on a server. A build may have bundled or copied the scripts without them, so
// each has a copy inside a script. The installed ones come first: they load faster, and npm can update them.
import { builtin } from "../base/builtins.ts";
import type { CompiledModule } from "../core/module.ts";
import { beside } from "../core/module-loader.ts";
import { moduleCopy, packageCopies } from "./copies.js";

let compiled: CompiledModule | undefined;

/** The copy of the module, unless hyroute.wasm is beside the script. */
export function moduleIfMissing(): CompiledModule | undefined {
  if (compiled || hasModuleFile()) return compiled;
  try {
    const compressed = builtin("buffer").Buffer.from(moduleCopy(), "base64");
    compiled = new WebAssembly.Module(builtin("zlib").brotliDecompressSync(compressed));
  } catch {
    // This platform lacks or forbids something. The usual way of loading then reports the cause, if it fails too.
  }
  return compiled;
}

function hasModuleFile(): boolean {
  try {
    return builtin("fs").existsSync(beside());
  } catch {
    return false;
  }
}

/** The exports of a dependency. It is not imported, because CommonJS fails inside a bundle that is an ES module. */
export function loadPackage(name: keyof typeof packageCopies): unknown {
  try {
    return builtin("module").createRequire(import.meta.url)(name);
  } catch {
    return packageCopies[name]();
  }
}
