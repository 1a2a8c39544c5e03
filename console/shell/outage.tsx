/** The notice on every page while the node does not respond, or while the cluster has no majority. */
import { hasMajority, href, isGranted, isReachable, Notice } from "../ui/mod.ts";

export function Outage() {
  if (isReachable.value && hasMajority.value) return null;
  return (
    <div class="banner">
      {isReachable.value ? <NoMajority /> : (
        <Notice tone="bad">
          <strong>The node does not respond.</strong> The data below may be outdated. The console reconnects by itself.
        </Notice>
      )}
    </div>
  );
}

const NoMajority = () => (
  <Notice tone="bad">
    <strong>This node reaches no majority of the cluster.</strong>{" "}
    Its producers and consumers wait, changes fail, and the data may be outdated.{" "}
    {isGranted("describe", "cluster") ? <a href={href([])}>See what to do</a> : "Tell an administrator"}.
  </Notice>
);
