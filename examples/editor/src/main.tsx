import { StrictMode, useEffect, useEffectEvent, useState } from "react";
import { createRoot } from "react-dom/client";
import { clearCache } from "./cache";
import { Page } from "./page";

const documentName = new URLSearchParams(location.search).get("doc") || "welcome";
// A user's tabs share the cache, so a logout ends them all.
const logouts = new BroadcastChannel("logouts");

function App() {
  const [user, setUser] = useState(sessionStorage.getItem("user") ?? "");
  function logIn(name: string): void {
    sessionStorage.setItem("user", name);
    setUser(name);
  }

  function forget(): void {
    clearCache(user);
    logIn("");
  }
  function logOut(): void {
    logouts.postMessage(user);
    forget();
  }
  const loggedOut = useEffectEvent(({ data }: MessageEvent) => data === user && forget());
  useEffect(() => {
    logouts.addEventListener("message", loggedOut);
    return () => logouts.removeEventListener("message", loggedOut);
  }, []);

  if (user) return <Page user={user} name={documentName} logOut={logOut} />;
  return (
    <form className="login" action={(form) => logIn(String(form.get("user")).trim())}>
      <h1>Shared editor</h1>
      <label>
        Your name <input name="user" required maxLength={32} autoComplete="username" />
      </label>
      <button type="submit">Log in</button>
    </form>
  );
}

createRoot(document.getElementById("app")!).render(
  <StrictMode>
    <App />
  </StrictMode>,
);
