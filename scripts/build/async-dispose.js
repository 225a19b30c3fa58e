/**
 * Stands for `Symbol.asyncDispose` in the browser's files: some browsers have none yet, and a
 * polyfill that comes later makes this one. The bundler would replace a plain property access here
 * too.
 */
export const asyncDispose =
  Reflect.get(Symbol, "asyncDispose") ?? Symbol.for("Symbol.asyncDispose");
