// Typed messages (docs/typescript.md). This file has only types, so it adds nothing to a bundle.
//
// Each lookup tests the schema before the name. Without a schema it then resolves even while the name is still generic,
// which keeps test doubles and wrappers of an untyped runtime assignable.
import type { Message, Untyped } from "../base/message.ts";

/**
 * Declares what an application's messages carry. Pass it to `connect` or `useRuntime` as a type argument. A section
 * that is left out stays untyped; in a declared section, every name must be declared. Nothing is checked at run time
 * (docs/typescript.md).
 *
 * @example
 * ```ts
 * import { connect, type Schema } from "hyroute";
 *
 * interface App extends Schema {
 *   rooms: { lobby: { message: string; state: { name: string } } };
 *   endpoints: { doubler: { message: number; reply: number } };
 * }
 *
 * const me = await connect<App>("localhost:8080");
 * const room = await me.join("lobby", { state: { name: "Alice" } });
 * await room.broadcast("hello");
 * const response = await me.request("doubler", 21);
 * console.log(response.value.toFixed());
 * ```
 */
export interface Schema {
  /** A {@link RoomSchema} for each room name. */
  rooms?: object;
  /**
   * The type of the values for each queue name.
   *
   * `send` waits 30 s for the node by default, and a consumer handles one message at a time. Calls reject with
   * `bad-address` for an invalid name, and with `refused` and a `reason` such as `queue-full` or `forbidden`
   * (docs/destinations.md).
   *
   * @example
   * ```ts
   * import { connect } from "hyroute";
   *
   * const me = await connect<{ queues: { orders: { id: number } } }>("localhost:8080");
   * const orders = me.queue("orders");
   * await orders.consume(({ value }) => console.log(value.id), { concurrency: 4 });
   * await orders.send({ id: 7 }, { ttl: 60_000 });
   * ```
   */
  queues?: object;
  /** The type of the answers for each queue that takes requests. Those of other queues stay untyped. */
  replies?: object;
  /**
   * The type of the values for each topic name or pattern. Defaults and errors are those of {@link Schema.queues}.
   *
   * @example
   * ```ts
   * import { connect } from "hyroute";
   *
   * const me = await connect<{ topics: { [name: `prices.${string}`]: number } }>("localhost:8080");
   * await me.topic("prices.*").subscribe(({ from, value }) => console.log(from, value.toFixed(2)));
   * await me.topic("prices.tea").publish(3.5, { retain: true });
   * ```
   */
  topics?: object;
  /** An {@link EndpointSchema} for each endpoint name. The key `"*"` stands for all other addresses. */
  endpoints?: object;
}

/** What a room carries. A field that is left out stays untyped. */
export interface RoomSchema {
  /** The value of `broadcast`, `send` and the `message` event. */
  message?: unknown;
  /** The state of each member. `join` does not demand it, so include `undefined` unless every join passes one. */
  state?: unknown;
  /** The value of each entry in the room's log. */
  entry?: unknown;
}

/** What an endpoint receives and answers. A field that is left out stays untyped. */
export interface EndpointSchema {
  /** The value of a `send` or `request` to the endpoint. */
  message?: unknown;
  /** The value of its final response. */
  reply?: unknown;
  /** The value of its responses with a code below 200. */
  progress?: unknown;
}

/** The constraint on a {@link Schema}. It refuses a misspelt section or field, which would otherwise stay untyped. */
export type ValidSchema<App> = {
  [Section in keyof App]: Section extends "rooms"
    ? Entries<App[Section], RoomSchema>
    : Section extends "endpoints"
      ? Entries<App[Section], EndpointSchema>
      : Section extends "replies"
        ? { [Name in keyof App[Section]]: Name extends NameIn<App, "queues"> ? unknown : never }
        : Section extends keyof Schema
          ? Schema[Section]
          : never;
};

type Entries<Table, Entry> = {
  [Name in keyof Table]: Entry & { [Unknown in Exclude<keyof Table[Name], keyof Entry>]: never };
};

/** A section of the schema, or undefined if it is not declared. */
type TableOf<App, Section extends keyof Schema> = unknown extends App
  ? undefined
  : App extends Record<Section, infer Table>
    ? Table
    : undefined;

type FieldOf<Entry, Field extends string, Otherwise> = Entry extends unknown
  ? Field extends keyof Entry
    ? Entry[Field]
    : Otherwise
  : never;

/** The names that a section of the schema allows. */
export type NameIn<App, Section extends keyof Schema> =
  TableOf<App, Section> extends undefined ? string : keyof TableOf<App, Section> & string;

/** What a section of the schema declares for a name. */
export type ValueIn<App, Section extends keyof Schema, Name> =
  TableOf<App, Section> extends undefined ? unknown : TableOf<App, Section>[Name & keyof TableOf<App, Section>];

/** The answers to the requests of a queue. */
export type ReplyIn<App, Name> =
  TableOf<App, "replies"> extends undefined
    ? unknown
    : Name extends NameIn<App, "replies">
      ? ValueIn<App, "replies", Name>
      : unknown;

/** Whether two topic names or patterns have a topic in common. A plain `string` stands for any further words. */
type Overlap<A extends string, B extends string> = string extends A | B
  ? true
  : [Extract<Head<A> | Head<B>, "#" | ">">] extends [never]
    ? SameWord<Head<A>, Head<B>> extends true
      ? A extends `${string}.${infer RestOfA}`
        ? B extends `${string}.${infer RestOfB}`
          ? Overlap<RestOfA, RestOfB>
          : MatchesNoWords<RestOfA>
        : B extends `${string}.${infer RestOfB}`
          ? MatchesNoWords<RestOfB>
          : true
      : false
    : true;

type Head<Name extends string> = Name extends `${infer Word}.${string}` ? Word : Name;

type SameWord<A, B> = "*" extends A | B ? true : A extends B ? true : B extends A ? true : false;

type MatchesNoWords<Pattern> = Pattern extends "#" | ">" ? true : false;

/** The declared topics and patterns that have a topic in common with a name or pattern. */
export type TopicsMatching<App, Name extends string, Declared = NameIn<App, "topics">> = Declared extends string
  ? Overlap<Name, Declared> extends true
    ? Declared
    : never
  : never;

/** `never`, unless a topic name or pattern is not declared itself, but matches what is. */
export type IfMatching<App, Name extends string> = [Name] extends [NameIn<App, "topics">]
  ? never
  : string extends Name
    ? never
    : true extends MatchesNothing<App, Name>
      ? never
      : unknown;

type MatchesNothing<App, Name> = Name extends string
  ? [TopicsMatching<App, Name>] extends [never]
    ? true
    : false
  : never;

/** The state of a room's members, or `Otherwise` if the schema does not declare it. */
export type RoomState<App, Name, Otherwise = unknown> = FieldOf<ValueIn<App, "rooms", Name>, "state", Otherwise>;

/** The value of a room's messages. */
export type RoomValue<App, Name> = FieldOf<ValueIn<App, "rooms", Name>, "message", Untyped>;

/** The value of the entries in a room's log. */
export type RoomEntry<App, Name> = FieldOf<ValueIn<App, "rooms", Name>, "entry", Untyped>;

/** The address of the endpoint with this name, in any domain. */
export type Address<Name extends string> = Name extends `${string}://${string}` ? Name : `hyperty://${string}/${Name}`;

/** The names that a key such as `files/*` covers. */
type Below<Key> = Key extends `${infer Parent}/*` ? `${Parent}/${string}` : never;

type DeclaredNames<App> = NameIn<App, "endpoints"> | Below<NameIn<App, "endpoints">>;

/** The names and addresses that the schema allows a message to be sent to. */
export type AddressIn<App> =
  "*" extends NameIn<App, "endpoints"> ? string : DeclaredNames<App> | Address<DeclaredNames<App>>;

/** The names and addresses that the schema allows to be registered. */
export type EndpointName<App> = AddressIn<App> | NameIn<App, "endpoints">;

/** The name in the type of a registered endpoint. Without a schema, all endpoints have the same type. */
export type RegisteredAs<App, Name> = TableOf<App, "endpoints"> extends undefined ? Untyped : Name;

type NameOf<To> = To extends `hyperty://${string}/${infer Name}` ? Name : To;

/** The key under which the schema declares a name or address. */
type KeyOf<App, To> = unknown extends To ? "*" : NameOf<To> extends NameIn<App, "endpoints"> ? NameOf<To> : "*";

type EndpointOf<App, To> =
  TableOf<App, "endpoints"> extends undefined
    ? unknown
    : KeyOf<App, To> extends NameIn<App, "endpoints">
      ? ValueIn<App, "endpoints", KeyOf<App, To>>
      : [CoverOf<App, To>] extends [never]
        ? unknown
        : CoverOf<App, To>;

/** The entry such as `files/*` that covers an address without an entry of its own, or `never`. */
type CoverOf<App, To> = [Below<NameIn<App, "endpoints">>] extends [never]
  ? never
  : unknown extends To
    ? never
    : NameOf<To> extends NameIn<App, "endpoints">
      ? never
      : ValueIn<App, "endpoints", CoveringKey<NameIn<App, "endpoints">, NameOf<To>>>;

/** The longest of the keys that covers a name. */
type CoveringKey<Keys, Name, Parent extends string = "", Found = never> = Name extends `${infer Word}/${infer Rest}`
  ? CoveringKey<Keys, Rest, `${Parent}${Word}/`, `${Parent}${Word}/*` extends Keys ? `${Parent}${Word}/*` : Found>
  : Found;

/** The response from an address. Programs rely on `"*"` also where a key such as `files/*` covers it, so both apply. */
type Received<App, To, Field extends string> = [CoverOf<App, To>] extends [never]
  ? FieldOf<EndpointOf<App, To>, Field, Untyped>
  : FieldOf<EndpointOf<App, To>, Field, Untyped> & FieldOf<CoverOf<App, To>, Field, unknown>;

/** The `address` of an endpoint. It keeps a declared name, so that messages to that address are checked. */
export type AddressOf<App, Name> =
  TableOf<App, "endpoints"> extends undefined
    ? string
    : KeyOf<App, Name> extends "*"
      ? string
      : Address<KeyOf<App, Name> & string>;

/** The value that may be sent to a name or address. */
export type ValueTo<App, To> = FieldOf<EndpointOf<App, To> | CoverOf<App, To>, "message", unknown>;

/** The value of the provisional responses from a name or address. */
export type ProgressFrom<App, To> = Received<App, To, "progress">;

/** The response to a request to a name or address. */
export type ResponseFrom<App, To> = Message<Received<App, To, "reply">>;

/** A message that the endpoint with this name or address receives. */
export type MessageAt<App, Name> = Message<
  FieldOf<EndpointOf<App, Name>, "message", Untyped>,
  FieldOf<EndpointOf<App, Name>, "reply", Untyped>,
  FieldOf<EndpointOf<App, Name>, "progress", Untyped>
>;
