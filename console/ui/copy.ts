/** Copies text to the clipboard, and reports the result. */
import { toast } from "./toast.tsx";

export async function copy(text: string): Promise<void> {
  if (!isSecureContext) return toast("Browsers allow copying only with HTTPS or localhost: select the text instead", "bad");
  await navigator.clipboard.writeText(text).then(() => toast("Copied"), (error: Error) => toast(`Cannot copy: ${error.message}`, "bad"));
}
