/** The findings of `barnabas doctor`, with their advice. */
import { TroubledGroups } from "../groups/list.tsx";
import { api, Await, Badge, Notice, plural, type Responses, useData } from "../ui/mod.ts";

type Finding = Responses.Diagnosis["findings"][number];

const isAboutLag = ({ id }: Finding): boolean => id === "groups-stuck" || id === "groups-far-behind";

export function Health() {
  const loaded = useData((signal) => api<Responses.Diagnosis>("GET", ["diagnosis"], { signal }), []);
  // An old diagnosis must not claim that the cluster is healthy.
  if (loaded.error) {
    return (
      <Notice tone="warning">
        <strong>The health is unknown.</strong> {loaded.error.message}
      </Notice>
    );
  }
  return (
    <Await loaded={loaded}>
      {({ nodes, findings }) =>
        findings.length === 0
          ? (
            <Notice tone="good">
              <strong>Healthy.</strong> Checked {plural(nodes.length, "node")} and found no problem.
            </Notice>
          )
          : (
            <>
              <section class="findings" aria-label="Problems" aria-live="polite">
                {findings.map((finding, at) => (
                  <Problem
                    key={`${finding.id}/${finding.nodes}/${at}`}
                    finding={finding}
                    isFirst={at === 0}
                  />
                ))}
              </section>
              {findings.some(isAboutLag) && <TroubledGroups />}
            </>
          )}
    </Await>
  );
}

/** @param isFirst the first finding is usually the cause of the others, so its advice is open. */
function Problem({ finding: { severity, problem, impact, fixes }, isFirst }: { finding: Finding; isFirst: boolean }) {
  const tone = severity === "error" ? "bad" : "warning";
  return (
    <details class={`notice ${tone}`} open={isFirst}>
      <summary>
        <Badge tone={tone}>{severity === "error" ? "Error" : "Warning"}</Badge> <strong>{problem}</strong>
      </summary>
      <p>{impact}.</p>
      <ul>
        {fixes.map(({ action, command }) => (
          <li key={action}>
            {action}
            {command === null ? "." : (
              <>
                : <code>{command}</code>
              </>
            )}
          </li>
        ))}
      </ul>
    </details>
  );
}
