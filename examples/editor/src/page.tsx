// Shows the text first. The client and its module take longer, and come with the workspace.
import { preload } from "hyroute/yjs/preload";
import { lazy, Suspense, useEffect, useState } from "react";
import { Doc } from "yjs";
import { useCache } from "./cache";
import { Preview } from "./editor";
import { fetchToken } from "./token";

const Workspace = lazy(() => import("./workspace"));

// In milliseconds. On a slow link, the client downloads after the text, but it does not wait for that for ever.
const headStart = 3000;

export function Page({ user, name, logOut }: { user: string; name: string; logOut: () => void }) {
  const copy = useCache(user, name);
  const [preloaded, setPreloaded] = useState<Doc>();
  const [waited, setWaited] = useState(false);

  const isFirstVisit = copy?.loaded && !copy.found;
  useEffect(() => {
    if (!isFirstVisit) return;
    // Not the cache's document: the cache would keep the text as the user's own, even if it is deleted meanwhile.
    const doc = new Doc();
    const leaving = new AbortController();
    preload(import.meta.env.VITE_NODE, `editor.${name}`, doc, { token: () => fetchToken(user), signal: leaving.signal })
      .then(() => setPreloaded(doc))
      // The workspace loads the document anyway, and shows what is wrong.
      .catch((error) => error.code !== "aborted" && console.warn(error))
      .finally(() => leaving.signal.aborted || setWaited(true));
    return () => leaving.abort();
  }, [isFirstVisit, user, name]);
  useEffect(() => {
    const timer = setTimeout(() => setWaited(true), headStart);
    return () => clearTimeout(timer);
  }, []);

  const preview = copy?.found ? copy.cache.doc : preloaded;
  const loading = (
    <main>
      <header>
        <h1>{name}</h1>
        <p role="status">Loading…</p>
      </header>
      {preview && <Preview doc={preview} />}
    </main>
  );
  if (!copy || !(copy.found || waited)) return loading;
  return (
    <Suspense fallback={loading}>
      <Workspace copy={copy} preview={preview} logOut={logOut} />
    </Suspense>
  );
}
