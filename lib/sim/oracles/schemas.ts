/** Checks the answers of the schema registry, and of topics that require schema ids, against the changes of subjects. */
import type { History, HistoryEvent, Oracle, SchemaEntry, SchemaMissed, SchemasListed, SubjectChanged } from "../history.ts";
import { impossibleReads, initialWrite } from "./register.ts";

/** Applies a check to each context on its own. */
const inEachContext = (oracle: Oracle): Oracle => (history) => [...Map.groupBy(history, contextOf).values()].flatMap(oracle);

function contextOf(event: HistoryEvent): string {
  const name = event.kind === "subjectChanged" ? event.subject : "scope" in event ? event.scope : undefined;
  return name?.match(/^:[^:]*:/)?.[0] ?? "";
}

/** One id never names two schemas, not even after a permanent deletion. */
export const schemaIds = inEachContext((history) => {
  const entries = history.flatMap((event): readonly Omit<SchemaEntry, "subject">[] =>
    event.kind === "schemasListed" ? event.entries : event.kind === "schemaRead" ? [event] : []
  );
  return [...Map.groupBy([...registrationsOf(history), ...entries], ({ id }) => id)].flatMap(([id, named]) => {
    const schemas = new Set(named.map(({ schema }) => schema));
    return schemas.size === 1 ? [] : [`id ${id} names ${[...schemas].join(" and ")}`];
  });
});

/** Every node knows an acknowledged registration at once, and until its deletion. */
export const lostSchemas = inEachContext((history) => {
  const deletions = changesOf(history).filter(({ change }) => change !== "register");
  const reads = history.filter((event) => event.kind === "schemasListed" || event.kind === "schemaMissed");
  return registrationsOf(history).flatMap((registered) => {
    const { subject, id, completedAt } = registered;
    const lacks = (read: SchemasListed | SchemaMissed) =>
      read.kind === "schemasListed"
        ? !read.entries.some((entry) => entry.id === id && entry.subject === subject)
        : read.id === id && (read.subject ?? subject) === subject;
    const wrong = reads.find((read) =>
      read.invokedAt >= completedAt && lacks(read) &&
      !deletions.some((one) => one.subject === subject && hides(one, read) && mayBeBetween(registered, one, read))
    );
    return wrong === undefined ? [] : [`${textOf(wrong)} lacks id ${id} of "${subject}", registered at ${Math.round(completedAt)} ms`];
  });
});

/** A list has no schema whose registration was refused, or whose subject was deleted afterwards. */
export const deletedSchemas = inEachContext((history) => {
  const changes = Map.groupBy(changesOf(history), ({ subject }) => subject);
  return history.filter((event) => event.kind === "schemasListed").flatMap((list) =>
    list.entries.flatMap(({ subject, schema, id }) => {
      const own = changes.get(subject) ?? [];
      const deletion = own.findLast((one) =>
        one.change === "deleteSubject" && one.outcome === "ok" && one.completedAt <= list.invokedAt && hides(one, list)
      );
      const isExplained = own.some((one) => one.schema === schema && mayBeBetween(deletion, one, list));
      return isExplained ? [] : [`${textOf(list)} has id ${id} of "${subject}", which was deleted or never registered`];
    })
  );
});

/** Every node knows an acknowledged change of a setting at once, and an overwritten or deleted value does not return. */
export const registrySettings: Oracle = (history) => {
  const changes = history.filter((event) => event.kind === "settingChanged").filter(({ outcome }) => outcome !== "failed");
  return [...Map.groupBy(history.filter((event) => event.kind === "settingRead"), ({ name }) => name)].flatMap(([name, reads]) => {
    const writes = changes.filter((change) => change.name === name).map((change) => {
      const isCertain = change.outcome === "ok";
      return { ...change, isCertain, completedAt: isCertain ? change.completedAt : Infinity };
    });
    return impossibleReads([initialWrite(null), ...writes], reads).map(({ read, why }) =>
      `${textOf({ ...read, request: name })} was ${read.value ?? "empty"}, but ${why}`
    );
  });
};

type Read = SchemasListed | SchemaMissed;

const changesOf = (history: History): readonly SubjectChanged[] =>
  history.filter((event) => event.kind === "subjectChanged").filter(({ outcome }) => outcome !== "failed");
const registrationsOf = (history: History) => changesOf(history).filter(({ change, outcome }) => change === "register" && outcome === "ok");
const hides = ({ isPermanent }: SubjectChanged, { withDeleted }: Read): boolean => isPermanent || !withDeleted;
const textOf = ({ node, request, completedAt }: Pick<Read, "node" | "request" | "completedAt">): string =>
  `The answer of ${node} to ${request} at ${Math.round(completedAt)} ms`;

/** A change with an unknown outcome may take effect at any later time. */
const mayBeBetween = (earlier: SubjectChanged | undefined, change: SubjectChanged, read: Read): boolean =>
  change.invokedAt <= read.completedAt && (change.outcome === "unknown" || change.completedAt > (earlier?.invokedAt ?? -Infinity));
