/** The value of a reply with this status code: progress below 200, and anything from 400, where the request fails. */
export type ReplyValue<Reply, Progress, Status extends number> = [unknown, unknown] extends [Reply, Progress]
  ? unknown
  : `${Status}` extends `1${string}`
    ? Progress
    : `${Status}` extends `${4 | 5}${string}`
      ? unknown
      : Reply;

/** Lets a call leave out the value of a reply that may be undefined. A parameter that accepts `void` is optional. */
export type Omissible<Reply> = undefined extends Reply ? ReturnType<() => void> : never;
