/** Fetches a user's token from the backend. `setDenied` learns whether the login was revoked. */
export async function fetchToken(user: string, setDenied?: (denied: boolean) => void): Promise<string> {
  const response = await fetch(`/token?${new URLSearchParams({ user })}`, { method: "POST" });
  setDenied?.(response.status === 403);
  if (!response.ok) throw new Error(await response.text());
  return response.text();
}
