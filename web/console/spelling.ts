// Other protocols' spellings of a topic, which an operator types out of habit.

/** Reads /topic/news as STOMP and the commands do. */
export function withoutPrefix(topic: string): string {
  return topic.replace(/^\/topic\//, "");
}

/** A warning for a name that MQTT's clients would write for another topic. It is empty for all other names. */
export function mqttWarning(text: string): string {
  const name = text.replace(/^(?:topic|queue):\/\/\//i, "");
  if (!name.includes("/") && name !== "+") return "";
  const words = name.split("/").map((level) => (level === "+" ? "*" : level.replace(/[.*\\]/g, "\\$&")));
  return `Here a slash is a part of a name. For MQTT's topic ${name}, write ${words.join(".")}`;
}
