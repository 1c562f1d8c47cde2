import { StrictMode, useState } from "react";
import { createRoot } from "react-dom/client";
import { Page } from "./page";

const documentName = new URLSearchParams(location.search).get("doc") || "welcome";

function App() {
  const [user, setUser] = useState(sessionStorage.getItem("user") ?? "");
  function logIn(name: string): void {
    sessionStorage.setItem("user", name);
    setUser(name);
  }

  if (user) return <Page user={user} name={documentName} logOut={() => logIn("")} />;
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
