/**
 * Stands for `Symbol.asyncDispose` in the browser's files: some browsers have none yet, and a
 * polyfill that comes later makes this one.
 */
export const asyncDispose = Symbol.asyncDispose ?? Symbol.for("Symbol.asyncDispose");
