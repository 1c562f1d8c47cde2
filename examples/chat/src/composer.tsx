import { useEffect, useState } from "react";

interface Props {
  disabled: boolean;
  send: (text: string) => Promise<unknown>;
  onTyping: ((typing: boolean) => void) | undefined;
}

const typingTime = 5000;

export function Composer({ disabled, send, onTyping }: Props) {
  const [draft, setDraft] = useState("");

  useEffect(() => {
    if (!onTyping || draft === "") return;
    onTyping(true);
    const timer = setTimeout(() => onTyping(false), typingTime);
    return () => {
      clearTimeout(timer);
      onTyping(false);
    };
  }, [draft, onTyping]);

  function submit(): void {
    const text = draft.trim();
    if (!text) return;
    setDraft("");
    send(text).catch(() => setDraft((current) => current || text));
  }

  return (
    <form
      className="composer"
      onSubmit={(event) => {
        event.preventDefault();
        submit();
      }}
    >
      <input
        aria-label="Message"
        placeholder="Write a message"
        maxLength={2000}
        autoComplete="off"
        value={draft}
        onChange={({ target }) => setDraft(target.value)}
      />
      <button type="submit" className="primary" disabled={disabled}>
        Send
      </button>
    </form>
  );
}
