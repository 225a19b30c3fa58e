/**
 * The only `any` of the project. Programs that are written for BullMQ use the data of an untyped job
 * without a cast, so they would not compile with `unknown`.
 */
export type Untyped = any;
