/** `same<A, B>(true)` compiles only if both are the same type, which tells `any` from every other. */
export declare function same<A, B>(
  result: (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false,
): void;
