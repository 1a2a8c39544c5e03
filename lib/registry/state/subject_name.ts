/** Names of subjects. A prefix of the form `:.name:` puts a subject into a context, which has its own ids and settings. */
import { RegistryError } from "./errors.ts";

const LENGTH_MAX = 1_000;

/** Returns the prefix of a subject's context. It is empty for the default context. */
export const contextOf = (subject: string): string => /^:\.[^:]*:/.exec(subject)?.[0] ?? "";

/** Returns the topic whose ACLs and memory limit apply to a subject. */
export const topicOfSubject = (subject: string): string => subject.slice(contextOf(subject).length).replace(/(?<=.)-(?:key|value)$/, "");

/** Returns a name as the registry stores it: without `:.:`, the prefix of the default context. */
export const storedName = (subject: string): string => subject.replace(/^(?::\.:)+/, "");

/** Returns the subject that a reference in subject `parent` names. */
export const referencedName = (subject: string, parent: string): string =>
  contextOf(subject) === "" ? contextOf(parent) + subject : storedName(subject);

/** Returns whether a name stands for a whole context. The empty name stands for the default context, and for the global settings. */
export const isContext = (name: string): boolean => contextOf(name) === name;

/** @throws {RegistryError} */
export function checkSubjectName(subject: string): void {
  if (subject.length <= LENGTH_MAX && !/\p{Cc}/u.test(subject) && !subject.startsWith(":*:")) return;
  throw new RegistryError("invalid-subject", `A subject has at most ${LENGTH_MAX} characters, no control characters, and no prefix ":*:"`);
}
