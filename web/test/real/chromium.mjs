// A real Chromium.
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { delimiter, join } from "node:path";

// Playwright takes a second to load, so a file whose tests are all skipped does without it. `import` takes longer.
const chromium = () => createRequire(import.meta.url)("playwright-core").chromium;

// Chromium loads the address bar's pop-ups for every window, which costs a second of processor time for each context.
const addressBar = ["WebUIOmniboxPopup", "WebUIOmniboxAimPopup"];
// Chromium reads only the last --disable-features, so ours must repeat what Playwright turns off on Linux.
const offInPlaywright = [
  "AimEnabled",
  "AvoidCorsURLLoaderRestartOnRedirect",
  "AvoidUnnecessaryBeforeUnloadCheckSync",
  "DestroyProfileOnBrowserClose",
  "HttpsFirstBalancedModeAutoEnable",
  "HttpsUpgrades",
  "LensOverlay",
  "MediaRouter",
  "NetworkTimeServiceQuerying",
  "OptimizationHints",
  "PaintHolding",
  "PreconnectToSearch",
  "ThirdPartyStoragePartitioning",
];
const disableFeatures = `--disable-features=${[...addressBar, ...offInPlaywright].join(",")}`;

function executable() {
  const folders = process.env["PATH"].split(delimiter);
  const found = ["chromium", "chromium-browser", "google-chrome"].flatMap((name) => folders.map((folder) => join(folder, name))).find(existsSync);
  if (!found) throw new Error("no Chromium in PATH: install it, or say where it is by CHROMIUM=path");
  return found;
}

/** Starts Chromium with a profile of its own, and with `more` arguments, `without` some of those that Playwright gives. */
export function browser(more = [], without = []) {
  // A spare renderer serves only the last context, so each new context would start one in vain.
  return chromium().launch(launchOptions([`${disableFeatures},SpareRendererForSitePerProcess`, ...more], without));
}

/** Starts Chromium with its profile in `folder`. Unlike the private contexts of `browser`, it caches on disk. */
export function browserWithProfile(folder) {
  return chromium().launchPersistentContext(folder, launchOptions([], []));
}

/** Starts Chromium with an unpacked extension, whose content scripts run only in a stored profile. */
export function browserWithExtension(extension, profile) {
  const options = launchOptions([`--load-extension=${extension}`], ["--disable-extensions"]);
  return chromium().launchPersistentContext(profile, options);
}

export function launchOptions(more, without) {
  return {
    executablePath: process.env["CHROMIUM"] || executable(),
    chromiumSandbox: process.getuid?.() !== 0,
    ignoreDefaultArgs: without,
    args: ["--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync", disableFeatures, ...more],
  };
}
