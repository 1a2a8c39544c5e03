/** Shows the node's description of the data that a request would lose, and asks before the request is confirmed (decision 68). */
import { lossQuestion } from "./api.ts";
import { ClusterName, Dialog } from "./dialog.tsx";
import { Button } from "./parts.tsx";
import { me } from "./permissions.ts";
import { Notice } from "./states.tsx";

/** Appears above the dialog that has sent the request. "Cancel" comes first, so that it has the focus. */
export function LossDialog() {
  const question = lossQuestion.value;
  if (question === null) return null;
  const cancel = () => question.answer(false);
  // The second click of a double click in the dialog below can hit this button, before the user has read the question.
  const accept = ({ detail: clickCount }: MouseEvent) => clickCount <= 1 && question.answer(true);
  return (
    <Dialog title={me.value?.hasBucket ? "This deletes data" : "This cannot be undone"} onClose={cancel}>
      <div class="stack">
        <Notice tone="warning">
          <div class="losses">{question.losses.map((loss) => <p key={loss}>{loss}</p>)}</div>
        </Notice>
        <ClusterName />
        <div class="actions">
          <Button onClick={cancel}>Cancel</Button>
          <Button kind="danger" onClick={accept}>Accept the loss</Button>
        </div>
      </div>
    </Dialog>
  );
}
