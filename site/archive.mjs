// Offers the deployment files and the examples as a download, for readers who have no checkout.
import { execFileSync } from "node:child_process";
import { posix } from "node:path";

const folders = ["deploy", "examples"];
export const archiveName = "hyroute-files.tar.gz";

/**
 * Packs the folders as they were committed, since a working copy may hold secrets and data.
 * @returns {Buffer | undefined} Nothing outside a git repository.
 */
export function archiveFiles() {
  const command = ["archive", "--format=tar.gz", "--prefix=hyroute-files/", "HEAD", ...folders];
  try {
    return execFileSync("git", command, { cwd: new URL("..", import.meta.url), maxBuffer: Infinity, stdio: "pipe" });
  } catch (error) {
    console.warn(`The site will lack ${archiveName}: ${error}`);
    return undefined;
  }
}

/**
 * Adds a link to the archive below the title of a page that belongs to one of its folders.
 * @param {string} path
 * @param {string | Buffer} content
 * @returns {string | Buffer}
 */
export function offerArchive(path, content) {
  if (typeof content !== "string" || !folders.includes(path.split("/")[0])) return content;
  const link = `[${archiveName}](${posix.relative(posix.dirname(path), archiveName)})`;
  const note = `> Without the repository, download ${link}. It has \`deploy/\` and \`examples/\`.`;
  return content.replace("\n", `\n\n${note}\n`);
}
