import { StrictMode, useState } from "react";
import { createRoot } from "react-dom/client";
import { Chat } from "./chat";

const channel = new URLSearchParams(location.search).get("channel") || "general";

function App() {
  const [user, setUser] = useState(sessionStorage.getItem("user") ?? "");
  function logIn(name: string): void {
    sessionStorage.setItem("user", name);
    setUser(name);
  }

  if (user) return <Chat name={user} channel={channel} logOut={() => logIn("")} />;
  return (
    <form className="login" action={(form) => logIn(String(form.get("user")).trim())}>
      <h1>Chat</h1>
      <label>
        Your name <input name="user" required maxLength={32} autoComplete="username" />
      </label>
      <button type="submit" className="primary">
        Log in
      </button>
    </form>
  );
}

createRoot(document.getElementById("app")!).render(
  <StrictMode>
    <App />
  </StrictMode>,
);
