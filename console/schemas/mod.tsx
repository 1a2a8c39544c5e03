/** The area for the schema registry, with the list of subjects. */
import { useMemo } from "preact/hooks";
import {
  apiPages,
  Await,
  type Column,
  Empty,
  Name,
  navigate,
  Notice,
  Page,
  param,
  plural,
  type Responses,
  SearchBox,
  Table,
  useData,
} from "../ui/mod.ts";
import { FORMAT_NAMES, schemaLink, type Subject } from "./model.ts";
import { RegisterButton } from "./register.tsx";
import { SubjectPage } from "./subject.tsx";

export function Schemas({ path: [subject] }: { readonly path: readonly string[] }) {
  return subject ? <SubjectPage key={subject} subject={subject} /> : <SubjectList />;
}

const column = (label: string, width: number, cell: (row: Subject) => string | number) => ({ label, width, cell, sortBy: cell });

const COLUMNS: readonly Column<Subject>[] = [
  {
    label: "Subject",
    cell: ({ subject }) => (
      <a href={schemaLink(subject)}>
        <Name>{subject}</Name>
      </a>
    ),
    sortBy: ({ subject }) => subject,
  },
  column("Format", 130, ({ latest }) => FORMAT_NAMES[latest.schemaType]),
  column("Compatibility", 200, ({ compatibilityLevel }) => compatibilityLevel),
  { ...column("Latest version", 130, ({ latest }) => latest.version), isNumeric: true },
  { ...column("Schema id", 110, ({ latest }) => latest.id), isNumeric: true },
];

const TurnOn = () => (
  <>
    Start the node with <code>barnabas serve --schema-registry</code>.
  </>
);

function SubjectList() {
  const loaded = useData(async (signal) => {
    const pages = await apiPages<Responses.SubjectPage>(["subjects"], { signal });
    return { subjects: pages.flatMap(({ subjects }) => subjects), isOn: pages[0]!.registryEnabled };
  }, []);
  const search = param("q").toLowerCase();
  const subjects = loaded.data?.subjects;
  const rows = useMemo(() => subjects?.filter(({ subject }) => subject.toLowerCase().includes(search)) ?? [], [subjects, search]);
  return (
    <Page title="Schemas" actions={loaded.data?.isOn && <RegisterButton />}>
      <Await loaded={loaded}>
        {({ subjects, isOn }) =>
          subjects.length === 0 ? <NoSubjects isOn={isOn} /> : (
            <>
              {!isOn && (
                <Notice>
                  This node does not serve these schemas to applications. <TurnOn />
                </Notice>
              )}
              <div class="row">
                <SearchBox label="Search subjects" />
                <span class="actions muted" role="status">{plural(rows.length, "subject")}</span>
              </div>
              <Table
                label="Subjects"
                rows={rows}
                columns={COLUMNS}
                keyOf={({ subject }) => subject}
                onRowClick={({ subject }) => navigate(schemaLink(subject))}
                empty={<Empty title="No subject matches">Change or clear the search.</Empty>}
              />
            </>
          )}
      </Await>
    </Page>
  );
}

function NoSubjects({ isOn }: { readonly isOn: boolean }) {
  return (
    <Empty title={isOn ? "No schemas yet" : "The schema registry is off"}>
      {!isOn && (
        <p>
          <TurnOn />
        </p>
      )}
      Serializers for Avro, Protobuf and JSON Schema register their schemas when they write a record. Set their{" "}
      <code>schema.registry.url</code> to the address of the registry, by default on port 8081.
    </Empty>
  );
}
