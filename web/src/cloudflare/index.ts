/**
 * hyroute on Cloudflare Workers and Durable Objects (docs/cloudflare.md).
 *
 * ```ts
 * import { HyrouteObject, type Message } from "hyroute/cloudflare";
 *
 * export class Counter extends HyrouteObject {
 *   onMessage(message: Message) {
 *     message.reply(`hello from ${this.name}`);
 *   }
 * }
 * ```
 *
 * @module
 */
export type { MessageAt } from "../api/schema.ts";
export { HyrouteError } from "../base/errors.ts";
export { escapeName, escapePattern } from "../base/escape.ts";
export { fingerprint } from "../base/fingerprint.ts";
export type { Message } from "../base/message.ts";
export { PermanentError } from "../base/permanent-error.ts";
export type { Runtime } from "../runtime.ts";
export type { AlarmInfo } from "./alarms.ts";
export { connect, type OneShotOptions, request, send } from "./client.ts";
export { HyrouteObject } from "./object.ts";
export type { ObjectOptions } from "./object-runtime.ts";
export { routeNodeRequest } from "./route.ts";
export { durableObjectStore } from "./sql-store.ts";
