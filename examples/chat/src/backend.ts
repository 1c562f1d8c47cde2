// Calls the routes of routes.js.

export function fetchToken(name: string): Promise<string> {
  return post("/token", { name });
}

export async function setMuted(moderator: string, user: string, muted: boolean): Promise<void> {
  await post("/mute", { user, muted: String(muted) }, { Authorization: `Bearer ${await fetchToken(moderator)}` });
}

async function post(path: string, query: Record<string, string>, headers?: HeadersInit): Promise<string> {
  const response = await fetch(`${path}?${new URLSearchParams(query)}`, { method: "POST", headers });
  if (!response.ok) throw new Error(await response.text());
  return response.text();
}
