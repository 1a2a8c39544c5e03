/** Modal dialogs. A dialog is open while it is rendered. */
import type { ComponentChildren } from "preact";
import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { LossDeclined } from "./api.ts";
import { ClusterLabel, clusterName } from "./cluster.tsx";
import { refresh } from "./data.ts";
import { TextField } from "./form.tsx";
import { Button, type Children } from "./parts.tsx";
import { me } from "./permissions.ts";
import { Notice } from "./states.tsx";
import { toast } from "./toast.tsx";

interface DialogProps extends Children {
  readonly title: string;
  readonly onClose: () => void;
  readonly isWide?: boolean;
}

export function Dialog({ title, onClose, isWide, children }: DialogProps) {
  const ref = useRef<HTMLDialogElement>(null);
  const id = useId();
  useLayoutEffect(() => {
    const [dialog, opener] = [ref.current!, document.activeElement as HTMLElement | null];
    dialog.showModal();
    return () => {
      dialog.close();
      opener?.focus();
    };
  }, []);
  return (
    <dialog ref={ref} class={isWide ? "wide" : ""} aria-labelledby={id} onCancel={onClose}>
      <h2 id={id}>{title}</h2>
      {children}
    </dialog>
  );
}

/** Names the cluster, so that a user does not change the wrong one. */
export const ClusterName = () => (
  <p class="hint">
    Cluster {clusterName.value ? <ClusterLabel /> : <b class="mono">{me.value?.clusterId}</b>} at <b>{location.host}</b>
  </p>
);

interface FormDialogProps extends DialogProps {
  /** Text of the button that submits. */
  readonly action: string;
  /** Makes the change, and may return the text of a toast. The dialog stays open after false, and after an exception, which it shows. */
  readonly onSubmit: () => Promise<string | false | void>;
  readonly isDestructive?: boolean;
  readonly canSubmit?: boolean;
}

/** A dialog that makes a change, and then refreshes all data. */
export function FormDialog({ action, onSubmit, isDestructive, canSubmit = true, children, ...dialog }: FormDialogProps) {
  const [state, setState] = useState<"idle" | "busy" | Error>("idle");
  const submit = async (event: Event) => {
    event.preventDefault();
    if (state === "busy" || !canSubmit) return;
    setState("busy");
    try {
      const message = await onSubmit();
      if (message === false) return setState("idle");
      if (message) toast(message);
      dialog.onClose();
    } catch (error) {
      setState(error instanceof LossDeclined ? "idle" : error as Error);
    }
    refresh();
  };
  return (
    <Dialog {...dialog}>
      <form class="stack" onSubmit={submit} aria-busy={state === "busy"}>
        {children}
        {isDestructive && <ClusterName />}
        {state instanceof Error && <Notice tone="bad">{state.message}</Notice>}
        <div class="actions">
          <Button onClick={dialog.onClose}>Cancel</Button>
          <Button type="submit" kind={isDestructive ? "danger" : "primary"} disabled={!canSubmit}>{action}</Button>
        </div>
      </form>
    </Dialog>
  );
}

/** Confirms a destructive action. @param children names what will be lost. @param typed a text that the user must type first. */
export function Confirm({ typed, children, ...dialog }: Omit<FormDialogProps, "isDestructive" | "canSubmit"> & { typed?: string }) {
  const [text, setText] = useState("");
  return (
    <FormDialog {...dialog} isDestructive canSubmit={typed === undefined || text === typed}>
      <div>{children}</div>
      {typed !== undefined && <TextField label={`Type "${typed}" to confirm`} value={text} onChange={setText} />}
    </FormDialog>
  );
}

interface DialogButtonProps extends Children {
  readonly kind?: "primary" | "danger" | "quiet";
  readonly label?: string;
  readonly dialog: (close: () => void) => ComponentChildren;
}

/** A button that opens a dialog. */
export function DialogButton({ dialog, ...button }: DialogButtonProps) {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <Button {...button} onClick={() => setOpen(true)} />
      {isOpen && dialog(() => setOpen(false))}
    </>
  );
}
