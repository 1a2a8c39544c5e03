/** The first view of a cluster without topics. */
import { useState } from "preact/hooks";
import { api, Button, href, may, navigate, refresh, Section, toast } from "../ui/mod.ts";
import { Connect } from "./connect.tsx";
import { createSampleData, SAMPLE_TOPICS } from "./sample_data.ts";

export function Welcome() {
  const [isBusy, setBusy] = useState(false);
  const mayCreate = [
    ...SAMPLE_TOPICS.flatMap(({ name }) => (["create", "write", "read"] as const).map((operation) => may(operation, "topic", name))),
    ...["billing", "analytics"].map((group) => may("read", "group", group)),
  ].every(Boolean);
  const create = async () => {
    setBusy(true);
    try {
      await createSampleData((method, path, body) => api(method, path.split("/").slice(1), { body }), Date.now());
      toast("Created the sample data");
      navigate(href(["topics"]));
    } catch (error) {
      toast(`The sample data is incomplete. ${(error as Error).message}`, "bad");
    }
    setBusy(false);
    refresh();
  };
  return (
    <div class="welcome">
      <div class="card">
        <Section title="No topics yet: connect a client">
          <Connect />
        </Section>
      </div>
      {mayCreate && (
        <div class="card">
          <Section title="Or look around with sample data">
            <p>
              Two days in a small shop: the topics <b>orders</b>, <b>payments</b> and{" "}
              <b>page-views</b>, and two consumer groups, one of which is behind.
            </p>
            <p class="muted">The data takes less than 1 MiB on each node, and you can delete it at any time.</p>
            <div>
              <Button onClick={create} disabled={isBusy}>{isBusy ? "Creating…" : "Create sample data"}</Button>
            </div>
          </Section>
        </div>
      )}
    </div>
  );
}
