// The kinds of fixtures, each with the first release that has it. KIND.mjs exports `record` and `open`.
export const kinds = {
  native: "0.1.0",
  chromium: "0.1.0",
  webkit: "0.2.0",
  "file-store": "0.2.0",
  objects: "0.2.0",
  data: "0.2.0",
  cluster: "0.2.0",
  "partial-files": "0.4.0",
};
