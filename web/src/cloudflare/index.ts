/**
 * hyroute on Cloudflare Workers and Durable Objects (docs/cloudflare.md).
 *
 * ```ts
 * export class Counter extends HyrouteObject {
 *   onMessage(message) {
 *     message.reply(`hello from ${this.name}`);
 *   }
 * }
 * ```
 *
 * @module
 */
export { HyrouteError } from "../base/errors.ts";
export { escapeName, escapePattern } from "../base/escape.ts";
export { fingerprint } from "../base/fingerprint.ts";
export type { Message } from "../base/message.ts";
export type { Runtime } from "../runtime.ts";
export type { AlarmInfo } from "./alarms.ts";
export { connect, type OneShotOptions, request, send } from "./client.ts";
export { HyrouteObject } from "./object.ts";
export type { ObjectOptions } from "./object-runtime.ts";
export { routeNodeRequest } from "./route.ts";
export { durableObjectStore } from "./sql-store.ts";
