/** The remedy for a queue that lacks a priority. Nodes and the library give the same one. */
export const priorityAdvice =
  'to add priorities, put them into its definition and call create(), or run "truba queue alter" with --type priority';
