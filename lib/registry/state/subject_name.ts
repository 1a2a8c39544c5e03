/** Names of subjects. A prefix of the form `:.name:` puts a subject into a context, which has its own ids and settings. */
import { RegistryError } from "./errors.ts";

const LENGTH_MAX = 1_000;

/** The context whose settings apply to all other contexts. It has no subjects. */
export const GLOBAL_CONTEXT = ":.__GLOBAL:";

/** Returns the prefix of a subject's context. It is empty for the default context. */
export const contextOf = (subject: string): string => /^:\.[^:]*:/.exec(subject)?.[0] ?? "";

/** Returns the name of a subject's context in lists: `.name`, or `.` for the default context. */
export const contextName = (subject: string): string => contextOf(subject).slice(1, -1) || ".";

export const withoutContext = (subject: string): string => subject.slice(contextOf(subject).length);

/** Returns the topic whose ACLs and memory limit apply to a subject. */
export const topicOfSubject = (subject: string): string => withoutContext(subject).replace(/(?<=.)-(?:key|value)$/, "");

/** Returns a name as the registry stores it: without `:.:`, the prefix of the default context. */
export const storedName = (subject: string): string => subject.replace(/^(?::\.:)+/, "");

/** Returns the subject that a reference, an alias or a path below `parent` names. */
export const referencedName = (subject: string, parent: string): string =>
  contextOf(subject) === "" ? contextOf(parent) + subject : storedName(subject);

/** Returns whether a name stands for a whole context. The empty name stands for the default context. */
export const isContext = (name: string): boolean => contextOf(name) === name;

/** @throws {RegistryError} */
export function checkSubjectName(subject: string): void {
  if (subject.length <= LENGTH_MAX && !/\p{Cc}/u.test(subject) && !subject.startsWith(":*:")) return;
  throw new RegistryError("invalid-subject", `A subject has at most ${LENGTH_MAX} characters, no control characters, and no prefix ":*:"`);
}
